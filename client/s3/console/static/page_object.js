// One object: its properties, a preview, its lock and its versions.
import { S3Error, ask, isError, presign, send } from './client.js';
import { formDialog } from './dialog.js';
import { facts, fill, h, name, note, row } from './dom.js';
import { button, iconButton, notify, panel } from './feedback.js';
import * as format from './format.js';
import { listVersions } from './listing.js';
import { lockPanel } from './object_lock.js';
import { go } from './place.js';
import { deleteEntries } from './remove.js';
import { download, share } from './share.js';
import { encode } from './sigv4.js';
import { table } from './table.js';
import { tagsPanel } from './tags.js';
import * as xml from './xml.js';

/** @typedef {import('./listing.js').Entry} Entry */

const PREVIEW_TEXT_BYTES = 64 * 1024;
const PREVIEW_IMAGE_BYTES = 32 * 1024 * 1024;
const PREVIEW_S = 3600;
const PAGE_VERSIONS = 100;
const ENCRYPTION = 'x-amz-server-side-encryption';

/**
 * An image runs no script in <img>, and markup is shown as its source.
 * @param {string} bucket @param {string} key @param {string} type @param {number} size
 */
function preview(bucket, key, type, size) {
  const src = presign({ bucket, key }, PREVIEW_S);
  if (/^image\//.test(type) && size <= PREVIEW_IMAGE_BYTES) {
    const image = h('img', { src, alt: format.nameOf(key), class: 'preview' });
    image.onerror = () => image.replaceWith(note('The browser cannot show this image.'));
    return panel('Preview', async () => [image]);
  }
  if (/^(audio|video)\//.test(type)) {
    const attributes = { src, controls: true, preload: 'metadata', class: 'preview' };
    return panel('Preview', async () => [h(type[0] === 'a' ? 'audio' : 'video', attributes)]);
  }
  return /^text\/|json|xml|yaml|javascript/.test(type) && !/officedocument/.test(type) &&
    size > 0 && panel('Preview', async () => {
    const headers = { range: `bytes=0-${PREVIEW_TEXT_BYTES - 1}` };
    const { responseText } = await send('GET', { bucket, key, headers });
    return [h('pre', { tabindex: 0 }, responseText),
      size > PREVIEW_TEXT_BYTES && note(`The first ${format.size(PREVIEW_TEXT_BYTES)}.`)];
  });
}

/**
 * False if the key may not read the ACL.
 * @param {string} bucket @param {string} key
 */
const hasPublicAcl = (bucket, key) => ask('GET', { bucket, key, query: { acl: '' } }).then(
  (root) => [...root.getElementsByTagName('Grant')].some((grant) =>
    xml.text(grant, 'URI').endsWith('/AllUsers') &&
    ['READ', 'FULL_CONTROL'].includes(xml.text(grant, 'Permission'))),
  () => false);

/** @param {string} bucket @param {string} key */
async function current(bucket, key) {
  const remove = async () =>
    await deleteEntries(bucket, [{ key }]) && go({ bucket, prefix: format.folderOf(key) });
  const deleteButton = button('Delete', remove, { icon: 'trash' });
  /** @type {XMLHttpRequest} */
  let response;
  try {
    response = await send('HEAD', { bucket, key });
  } catch (error) {
    if (isError(error, 'NotFound')) {
      return [note('No object has this key now.')];
    }
    /* HEAD has no error code, but GET has. */
    if (error instanceof S3Error && error.status === 400 &&
      await send('GET', { bucket, key, headers: { range: 'bytes=0-0' } })
        .then(() => false, (cause) => isError(cause, 'InvalidRequest'))) {
      return [row(deleteButton),
        note("This object is encrypted with a customer's key, so the console cannot read it.")];
    }
    throw error;
  }
  /** @param {string} header */
  const value = (header) => response.getResponseHeader(header) || '';
  const size = Number(value('content-length'));
  const metadata = response.getAllResponseHeaders().match(/^x-amz-meta-[^:]*/gm) || [];
  return [
    row(button('Download', () => download(bucket, key), { icon: 'download', kind: 'primary' }),
      button('Share', () => share(bucket, key), { icon: 'link' }),
      deleteButton),
    h('section', { class: 'card' }, h('h2', {}, 'Properties'), facts([
      ['URI', name(`s3://${bucket}/${key}`)],
      ['Size', `${format.size(size)}${size >= 1024 ? ` (${format.count(size, 'byte')})` : ''}`],
      ['Modified', format.date(value('last-modified'))],
      ['Content type', value('content-type')],
      ['ETag', value('etag')],
      ['Encryption', value(ENCRYPTION)],
      ['ACL', await hasPublicAcl(bucket, key) ? 'Anybody can read it' : ''],
      ['Expiration', value('x-amz-expiration')],
      ...metadata.map((header) => /** @type {[string, Node]} */ ([header, name(value(header))])),
    ])),
    preview(bucket, key, value('content-type'), size),
    tagsPanel(bucket, key),
    await lockPanel(bucket, key, response),
  ];
}

/** @param {string} bucket @param {Entry} entry @param {() => void} changed */
function versionActions(bucket, { key, version, isMarker, isLatest, modified }, changed) {
  const when = format.date(modified, 'medium');
  const restore = async () => {
    const source = `/${encode(bucket)}/${encode(key)}?versionId=${encode(version)}`;
    /* A copy is encrypted only if its request says so. */
    const head = await send('HEAD', { bucket, key, query: { versionId: version } });
    const encryption = head.getResponseHeader(ENCRYPTION);
    const headers = { 'x-amz-copy-source': source };
    await send('PUT',
      { bucket, key, headers: encryption ? { ...headers, [ENCRYPTION]: encryption } : headers });
    notify(`A copy of the version of ${when} is now the current one.`);
    changed();
  };
  const what = isMarker ? 'delete marker' : 'version';
  const remove = async () => await formDialog(
    { title: `Delete this ${what}?`, verb: 'Delete', isDanger: true },
    [h('p', {}, `The ${what} of ${when} is removed from the object's history.`,
      isLatest && ' The one before it becomes current.')],
    () => send('DELETE', { bucket, key, query: { versionId: version } })) && changed();
  return [
    !isMarker && !isLatest && button('Restore', restore),
    !isMarker && iconButton('download', `Download the version of ${when}`,
      () => download(bucket, key, version)),
    !isMarker && iconButton('link', `Share the version of ${when}`,
      () => share(bucket, key, version)),
    iconButton('trash', `Delete the ${what} of ${when}`, remove),
  ];
}

/** @param {string} bucket @param {string} key @param {() => void} changed */
async function versions(bucket, key, changed) {
  const list = table([['Modified'], ['Version', 'id'], ['Size', 'number'], ['Actions', 'actions']]);
  const more = h('div');
  /**
   * The key sorts before all others that begin with it.
   * @param {Record<string, string>} query
   */
  const load = async (query) => {
    const { entries, next } = await listVersions(bucket, query);
    const own = entries.filter((entry) => entry.key === key);
    for (const entry of own) {
      list.add([format.date(entry.modified, 'medium'),
        entry.isMarker && h('span', { class: 'badge' }, 'delete marker'),
        entry.isLatest && h('span', { class: 'badge current' }, 'current')],
      entry.version, !entry.isMarker && format.size(entry.size),
      versionActions(bucket, entry, changed));
    }
    fill(more, next && own.length === entries.length && button('Show more', () => load(next)));
    return own;
  };
  const first = await load({ prefix: key, 'max-keys': String(PAGE_VERSIONS) });
  return first.every((entry) => entry.version === 'null' && entry.isLatest && !entry.isMarker) &&
    first.length < 2 ? [note('There are no earlier versions.')] : [list.element, more];
}

/** @param {string} bucket @param {string} key */
export const objectPage = (bucket, key) => [panel('', async (reload) => [
  panel('', () => current(bucket, key)),
  panel('Versions', () => versions(bucket, key, reload)),
])];
