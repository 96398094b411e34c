// The objects and folders below a prefix.
import { send } from './client.js';
import { formDialog } from './dialog.js';
import { check, field, fill, h, icon, name, textInput } from './dom.js';
import { button, errorBox, iconButton, notify, run } from './feedback.js';
import * as format from './format.js';
import { listObjects, listVersions } from './listing.js';
import { go, link } from './place.js';
import { deleteEntries } from './remove.js';
import { download, share } from './share.js';
import { Selection, table } from './table.js';
import { droppedFiles, pickFiles } from './upload_files.js';
import { addUploads } from './upload_queue.js';
import { downloadZip } from './zip.js';

/** @typedef {import('./listing.js').Entry} Entry */

const PAGE_KEYS = 200;
const SORTED_KEYS_MAX = 500000;
const TYPING_MS = 200;

/** @type {Record<string, (a: Entry, b: Entry) => number>} A listing comes in the order of names. */
const ORDERS = {
  Name: () => 0,
  Size: (a, b) => a.size - b.size,
  Modified: (a, b) => Number(a.modified > b.modified) - Number(a.modified < b.modified),
};

/** The bucket for which "Show deleted" is on. */
let showsDeletedIn = '';

/** The rows of one listing, which grows by pages. Sorting reads it all, and shows one page. */
class Listing {
  /** @param {string} bucket @param {string} prefix */
  constructor(bucket, prefix) {
    this.bucket = bucket;
    this.prefix = prefix;
    this.filter = textInput(
      { type: 'search', placeholder: 'Name begins with…', 'aria-label': 'Name begins with' });
    this.showsDeleted = h('input', { type: 'checkbox', checked: showsDeletedIn === bucket });
    this.showsDeleted.onchange = () => {
      showsDeletedIn = this.showsDeleted.checked ? bucket : '';
      this.reload();
    };
    this.download =
      button('Download', () => this.zip(this.selection.items()), { icon: 'download' });
    /** @type {Entry[] | null} */
    this.whole = null;
    this.order = { column: '', isReversed: false };
    this.remove = button('Delete', () => this.deleteSelected(), { icon: 'trash' });
    /** @type {Selection<Entry>} */
    this.selection = new Selection(this.remove, this.download);
    this.sorters = Object.keys(ORDERS).map((column) => button(column, () => this.sort(column,
      column === (this.order.column || 'Name') && !this.order.isReversed), { kind: 'quiet' }));
    const [byName, bySize, byTime] = this.sorters;
    this.table = table([[this.selection.all, 'select'], [byName], [bySize, 'number'],
      [byTime, 'time'], ['Actions', 'actions']]);
    this.footer = h('div', { class: 'footer', role: 'status' }, 'Loading…');
    this.requests = 0;
    let timer = 0;
    this.filter.oninput = () => {
      clearTimeout(timer);
      timer = setTimeout(() => this.reload(), TYPING_MS);
    };
  }

  reload() {
    const prefix = this.prefix + this.filter.value;
    this.whole = null;
    return this.order.column
      ? run(h('div'), () => this.sort(this.order.column, this.order.isReversed))
      : this.load({ prefix, delimiter: '/', 'max-keys': String(PAGE_KEYS) }, true);
  }

  /** Null: another listing has begun meanwhile. */
  async loadWhole() {
    const number = ++this.requests;
    const list = this.showsDeleted.checked ? listVersions : listObjects;
    const entries = [];
    /** @type {Record<string, string> | null} */
    let query = { prefix: this.prefix + this.filter.value, delimiter: '/' };
    while (query && number === this.requests && this.footer.isConnected) {
      if (entries.length >= SORTED_KEYS_MAX) {
        throw new Error('This folder has too many items to sort. Narrow it by a name.');
      }
      fill(this.footer, `Loading… ${format.count(entries.length, 'item')}`);
      /** @type {import('./listing.js').Page} */
      const page = await list(this.bucket, query);
      entries.push(...page.entries.filter((entry) => entry.isLatest));
      query = page.next;
    }
    return number === this.requests ? entries : null;
  }

  /** @param {string} column @param {boolean} isReversed */
  async sort(column, isReversed) {
    const whole = this.whole || await this.loadWhole();
    if (whole) {
      const sorted = [...whole].sort(ORDERS[column]);
      const direction = isReversed ? 'descending' : 'ascending';
      this.whole = whole;
      this.order = { column, isReversed };
      this.sorters.forEach((sorter) => /** @type {Element} */ (sorter.parentElement)
        .setAttribute('aria-sort', sorter.textContent === column ? direction : 'none'));
      this.showPage((isReversed ? sorted.reverse() : sorted)
        .sort((a, b) => Number(b.isFolder) - Number(a.isFolder)), 1);
    }
  }

  /** @param {Entry[]} entries @param {number} wanted */
  showPage(entries, wanted) {
    const pages = Math.ceil(entries.length / PAGE_KEYS);
    const page = Math.max(Math.min(Math.floor(wanted) || 1, pages), 1);
    const number = h('input', { type: 'number', value: page, 'aria-label': 'Page' });
    number.onchange = () => setTimeout(() => this.showPage(entries, number.valueAsNumber));
    fill(this.table.body);
    this.selection.clear();
    entries.slice((page - 1) * PAGE_KEYS, page * PAGE_KEYS).forEach((entry) => this.add(entry));
    fill(this.footer, format.count(entries.length, 'item'), ...(pages > 1 ? [
      button('Previous', () => this.showPage(entries, page - 1)), number, `of ${pages}`,
      button('Next', () => this.showPage(entries, page + 1))] : []));
  }

  /** @param {Entry[]} entries */
  zip(entries) {
    return entries.length === 1 && !entries[0].isFolder ? download(this.bucket, entries[0].key)
      : downloadZip(this.bucket, format.folderOf(this.prefix), entries);
  }

  /** @param {Record<string, string>} query @param {boolean} isFirst */
  async load(query, isFirst) {
    const number = ++this.requests;
    const list = this.showsDeleted.checked ? listVersions : listObjects;
    const page = await list(this.bucket, query).catch(errorBox);
    if (number !== this.requests) {
      return;
    }
    if (isFirst) {
      fill(this.table.body);
      this.selection.clear();
    }
    if (page instanceof HTMLElement) {
      fill(this.footer, page, button('Try again', () => this.load(query, isFirst)));
      return;
    }
    const rows = page.entries.filter((entry) => entry.isLatest).map((entry) => this.add(entry));
    const first = rows.length > 0 && rows[0].querySelector('a');
    if (first && !isFirst) {
      first.focus();
    }
    this.selection.update();
    this.summarize(page.next);
  }

  /** @param {Record<string, string> | null} next */
  summarize(next) {
    const shown = this.table.body.rows.length;
    if (shown > 0 || next) {
      fill(this.footer, `${format.count(shown, 'item')}${next ? ' so far' : ''}`,
        next && button('Show more', () => this.load(next, false)),
        next && button('All pages', () => this.sort('Name', false)));
    } else {
      fill(this.footer, h('p', { class: 'empty' }, this.filter.value
        ? 'No name begins with this text. Case matters.'
        : 'Nothing is here yet. Drop files or folders on this page to upload them.'));
    }
  }

  /** @param {Entry} entry */
  add(entry) {
    const { bucket } = this;
    const { key } = entry;
    const label = key.slice(format.folderOf(this.prefix).length);
    if (entry.isFolder) {
      return this.table.add(this.selection.box(entry, label),
        link({ bucket, prefix: key }, icon('folder'), name(label)), '', '',
        iconButton('download', `Download ${label}`, () => this.zip([entry])));
    }
    if (label === '' && (entry.isMarker || entry.size === 0)) {
      return h('tr'); // the empty object that stands for this folder
    }
    const title = link({ bucket, key }, icon('file'), name(label || key));
    if (entry.isMarker) {
      return this.table.add('', [title, h('span', { class: 'badge' }, 'deleted')], '',
        format.date(entry.modified), '');
    }
    return this.table.add(this.selection.box(entry, label), title, format.size(entry.size),
      format.date(entry.modified), [
        iconButton('download', `Download ${label}`, () => download(bucket, key)),
        iconButton('link', `Share ${label}`, () => share(bucket, key)),
      ]);
  }

  async deleteSelected() {
    if (await deleteEntries(this.bucket, this.selection.items())) {
      await this.reload();
      this.selection.all.focus();
    }
  }
}

/** @param {string} bucket @param {string} prefix */
function createFolder(bucket, prefix) {
  const input = textInput({ required: true });
  return formDialog({ title: 'Create a folder', verb: 'Create' }, [field('Name', input)],
    async () => {
      const key = prefix + input.value.replace(/[^/]$/, '$&/');
      await send('PUT', { bucket, key });
      go({ bucket, prefix: key });
    });
}

/**
 * @param {(files: import('./upload_files.js').Source[]) => void} upload
 * @param {AbortSignal} signal
 */
function acceptDrops(upload, signal) {
  /** @param {boolean} isOver */
  const highlight = (isOver) => document.body.classList.toggle('dropping', isOver);
  addEventListener('dragover', ({ dataTransfer }) =>
    highlight(dataTransfer !== null && dataTransfer.types.includes('Files')), { signal });
  addEventListener('dragleave', () => highlight(false), { signal });
  addEventListener('drop', ({ dataTransfer }) => {
    highlight(false);
    if (dataTransfer) {
      const files = droppedFiles(dataTransfer);
      run(h('div'), async () => upload(await files));
    }
  }, { signal });
}

/** @param {string} bucket @param {string} prefix @param {AbortSignal} left */
export function folderPage(bucket, prefix, left) {
  const listing = new Listing(bucket, prefix);
  /** @param {import('./upload_files.js').Source[]} files */
  const upload = (files) =>
    (files.length > 0 ? addUploads(bucket, prefix, files) : notify('There is no file to upload.'));
  acceptDrops(upload, left);
  addEventListener('uploaded', () => listing.reload(), { signal: left });
  listing.reload();
  return [
    h('div', { class: 'toolbar' }, listing.filter, check('Show deleted', listing.showsDeleted),
      listing.download, listing.remove,
      button('New folder', () => createFolder(bucket, prefix), { icon: 'plus' }),
      button('Upload folder', () => pickFiles(true, upload), { icon: 'folder' }),
      button('Upload files', () => pickFiles(false, upload), { icon: 'upload', kind: 'primary' })),
    listing.table.element,
    listing.footer,
  ];
}
