// Downloads folders and selections as one ZIP file without compression, which the browser builds.
import { presign } from './client.js';
import { formDialog } from './dialog.js';
import { h, note } from './dom.js';
import * as format from './format.js';
import { listObjects } from './listing.js';

/** @typedef {import('./listing.js').Entry} Entry */

const FILES_MAX = 50000;
const SIZE_MAX_BYTES = 2 ** 31;
const LINK_S = 900;
const KEEP_MS = 60000;

const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) =>
  [...Array(8)].reduce((crc) => (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0), byte));

/** @param {Blob} blob */
async function crc32(blob) {
  let crc = -1;
  for (let at = 0; at < blob.size; at += 2 ** 22) {
    const bytes = new Uint8Array(await blob.slice(at, at + 2 ** 22).arrayBuffer());
    for (let i = 0; i < bytes.length; i++) {
      crc = (crc >>> 8) ^ CRC_TABLE[(crc ^ bytes[i]) & 255];
    }
  }
  return ~crc;
}

/** @param {...number} values */
const u16 = (...values) => values.flatMap((value) => [value & 255, (value >>> 8) & 255]);
/** @param {...number} values */
const u32 = (...values) => values.flatMap((value) => u16(value, value >>> 16));

/**
 * No key may unpack outside the folder.
 * @param {string} path
 */
const safeName = (path) => path.replace(/\\/g, '%5C').split('/')
  .map((part) => (/^\.{0,2}$/.test(part) ? `%${part.replace(/\./g, '2E')}` : part)).join('/');

/** @param {number} count @param {number} bytes */
function checkSize(count, bytes) {
  if (count > FILES_MAX || bytes > SIZE_MAX_BYTES) {
    throw new Error('A download has at most 50,000 objects and 2 GiB. Use an S3 client for more.');
  }
}

/** @param {string} bucket @param {Entry[]} chosen */
async function expand(bucket, chosen) {
  const files = chosen.filter((entry) => !entry.isFolder);
  for (const folder of chosen.filter((entry) => entry.isFolder)) {
    /** @type {Record<string, string> | null} */
    let query = { prefix: folder.key };
    while (query) {
      /** @type {import('./listing.js').Page} */
      const page = await listObjects(bucket, query);
      files.push(...page.entries.filter(({ key, size }) => size > 0 || !key.endsWith('/')));
      checkSize(files.length, 0);
      query = page.next;
    }
  }
  return files;
}

/** @param {string} path @param {Date} time @param {Blob} data @param {number} offset */
async function headersOf(path, time, data, offset) {
  const label = new TextEncoder().encode(safeName(path));
  const day = Math.max(time.getFullYear() - 1980, 0) << 9 | (time.getMonth() + 1) << 5 |
    time.getDate();
  const clock = time.getHours() << 11 | time.getMinutes() << 5 | time.getSeconds() >> 1;
  const [version, isUtf8, fromUnix, mode] = [20, 0x800, 0x300, 0o100644];
  const shared = [...u16(version, isUtf8, 0, clock, day),
    ...u32(await crc32(data), data.size, data.size), ...u16(label.length, 0)];
  return {
    local: Uint8Array.from([...u32(0x04034b50), ...shared, ...label]),
    central: Uint8Array.from([...u32(0x02014b50), ...u16(fromUnix | version), ...shared,
      ...u16(0, 0, 0), ...u32(mode << 16, offset), ...label]),
  };
}

/** @param {string} bucket @param {string} folder That has them. @param {Entry[]} chosen */
export async function downloadZip(bucket, folder, chosen) {
  const files = await expand(bucket, chosen);
  const total = files.reduce((sum, { size }) => sum + size, 0);
  checkSize(files.length, total);
  const progress = h('progress', { value: 0, max: files.length, 'aria-label': 'Objects' });
  const content =
    [note(`${format.count(files.length, 'object')}, ${format.size(total)}`), progress];
  await formDialog({ title: 'Download as ZIP', verb: 'Download' }, content, async (signal) => {
    /** @type {BlobPart[][]} */
    const [parts, index] = [[], []];
    let offset = 0;
    for (const { key, modified } of files) {
      const response = await fetch(presign({ bucket, key }, LINK_S), { signal, cache: 'no-store' });
      if (!response.ok) {
        throw new Error(`${key} cannot be read: HTTP status ${response.status}.`);
      }
      const data = await response.blob();
      const { local, central } =
        await headersOf(key.slice(folder.length), new Date(modified), data, offset);
      parts.push(local, data);
      progress.value = index.push(central);
      offset += local.length + data.size;
      checkSize(0, offset);
    }
    const directory = new Blob(index);
    const href = URL.createObjectURL(new Blob([...parts, directory, Uint8Array.from([
      ...u32(0x06054b50, 0), ...u16(index.length, index.length), ...u32(directory.size, offset),
      ...u16(0)])]));
    const title = (chosen.length === 1 ? chosen[0].key : folder).replace(/\/$/, '');
    h('a', { href, download: `${format.nameOf(title) || bucket}.zip` }).click();
    setTimeout(() => URL.revokeObjectURL(href), KEEP_MS);
  });
}
