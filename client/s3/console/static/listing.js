// Pages of objects and versions.
import { ask } from './client.js';
import * as xml from './xml.js';

/** @typedef {import('./sigv4.js').Fields} Fields */
/**
 * @typedef {object} Entry
 * @property {string} key
 * @property {boolean} isFolder
 * @property {boolean} isMarker A delete marker.
 * @property {boolean} isLatest
 * @property {string} version '' in a listing of objects.
 * @property {number} size
 * @property {string} modified
 */
/** @typedef {{entries: Entry[], next: Fields | null}} Page `next` is the query for more. */

/**
 * Folders come first.
 * @param {Element} root @returns {Entry[]}
 */
function entriesOf(root) {
  const folders = xml.children(root, 'CommonPrefixes');
  return [...folders, ...xml.children(root, 'Contents', 'Version', 'DeleteMarker')].map((item) => {
    /** @type {Fields} One pass is quicker than a search for each. */
    const fields = {};
    for (let child = item.firstElementChild; child; child = child.nextElementSibling) {
      fields[child.localName] = child.textContent || '';
    }
    return {
      key: decodeURIComponent((fields.Key || fields.Prefix).replace(/\+/g, ' ')),
      isFolder: item.localName === 'CommonPrefixes',
      isMarker: item.localName === 'DeleteMarker',
      isLatest: fields.IsLatest !== 'false',
      version: fields.VersionId || '',
      size: Number(fields.Size || 0),
      modified: fields.LastModified || '',
    };
  });
}

/** @param {string} bucket @param {Fields} query @returns {Promise<Page>} */
export async function listObjects(bucket, query) {
  const all = { ...query, 'list-type': '2', 'encoding-type': 'url' };
  const root = await ask('GET', { bucket, query: all });
  const token = xml.text(root, 'NextContinuationToken');
  const next = token ? { ...query, 'continuation-token': token } : null;
  return { entries: entriesOf(root), next };
}

/** @param {string} bucket @param {Fields} query @returns {Promise<Page>} */
export async function listVersions(bucket, query) {
  const all = { ...query, versions: '', 'encoding-type': 'url' };
  const root = await ask('GET', { bucket, query: all });
  const next = {
    ...query,
    'key-marker': xml.decoded(root, 'NextKeyMarker'),
    'version-id-marker': xml.text(root, 'NextVersionIdMarker'),
  };
  return { entries: entriesOf(root), next: xml.text(root, 'IsTruncated') === 'true' ? next : null };
}
