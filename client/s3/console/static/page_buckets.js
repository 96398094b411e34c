// The list of buckets.
import { ask, isError, send } from './client.js';
import { formDialog } from './dialog.js';
import { check, field, h, icon, name, note, row, textInput } from './dom.js';
import { button, errorBox, form, panel, submit } from './feedback.js';
import * as format from './format.js';
import { go, link } from './place.js';
import * as session from './session.js';
import { setVersioning } from './settings_versioning.js';
import { table } from './table.js';
import * as xml from './xml.js';

async function createBucket() {
  const input = textInput({ required: true, pattern: '[a-z0-9][a-z0-9.\\-]{1,61}[a-z0-9]' });
  const versioning = h('input', { type: 'checkbox' });
  const lock = h('input', { type: 'checkbox' });
  lock.onchange = () => (versioning.checked = versioning.disabled = lock.checked);
  const content = [
    field('Name', input, '3 to 63 lower-case letters, digits, dots and hyphens'),
    check('Keep earlier versions of objects', versioning),
    check('Enable object lock (cannot be undone)', lock),
  ];
  await formDialog({ title: 'Create a bucket', verb: 'Create' }, content, async () => {
    const bucket = input.value;
    /* As in us-east-1, creating one's own bucket again would succeed. */
    if (await send('HEAD', { bucket }).catch(() => null)) {
      throw new Error('A bucket with this name already exists.');
    }
    const headers = lock.checked ? { 'x-amz-bucket-object-lock-enabled': 'true' } : undefined;
    await send('PUT', { bucket, headers });
    if (versioning.checked && !lock.checked) {
      await setVersioning(bucket, 'Enabled');
    }
    go({ bucket });
  });
}

/** For buckets that the key may use, but that ListBuckets does not show to it. */
function openByName() {
  const input = textInput({ required: true, placeholder: 'bucket or bucket/folder/' });
  const open = () => {
    const [bucket, ...rest] = input.value.replace(/^s3:\/\//, '').split('/');
    go({ bucket, prefix: rest.join('/').replace(/[^/]$/, '$&/') });
  };
  return form(open, row(field('Open a bucket by name', input), submit('Open')));
}

async function listBuckets() {
  const buckets = [];
  let token = '';
  do {
    const root = await ask('GET', { query: token ? { 'continuation-token': token } : {} });
    buckets.push(...root.getElementsByTagName('Bucket'));
    token = xml.text(root, 'ContinuationToken');
  } while (token);
  return buckets;
}

/** @param {Element[]} buckets @param {HTMLInputElement} filter */
function bucketTable(buckets, filter) {
  const list = table([['Name'], ['Size', 'number'], ['Created', 'time']]);
  /* Only the rows in sight cost a request. A key may be denied the size. */
  const sizes = new IntersectionObserver((seen) => seen.filter((one) => one.isIntersecting).forEach(
    ({ target }) => {
      sizes.unobserve(target);
      ask('GET', { bucket: target.getAttribute('data-bucket') || '', query: { quota: '' } }).then(
        (root) => target.append(format.size(Number(xml.text(root, 'UsedBytes')))), () => {});
    }));
  const rows = buckets.map((item) => {
    const bucket = xml.text(item, 'Name');
    const created = format.date(xml.text(item, 'CreationDate'));
    const size = h('div', { 'data-bucket': bucket });
    sizes.observe(size);
    const element = list.add(link({ bucket }, icon('bucket'), name(bucket)), size, created);
    return { bucket, element };
  });
  filter.oninput = () =>
    rows.forEach(({ bucket, element }) => (element.hidden = !bucket.includes(filter.value)));
  return list.element;
}

export function bucketsPage() {
  const filter = textInput({ type: 'search', placeholder: 'Filter', 'aria-label': 'Filter' });
  const load = async () => {
    const { bucket, prefix } = session.identity();
    if (bucket) {
      const list = table([['This key is limited to']]);
      list.add(link({ bucket, prefix }, icon('bucket'), name(`${bucket}/${prefix}`)));
      return [list.element];
    }
    try {
      const buckets = await listBuckets();
      return [buckets.length > 0
        ? bucketTable(buckets, filter)
        : h('p', { class: 'empty' }, 'There are no buckets that this key can list.')];
    } catch (error) {
      if (!isError(error, 'AccessDenied')) {
        throw error;
      }
      return [errorBox(error), note('This key cannot list buckets. Enter the name of yours.')];
    }
  };
  return [
    h('h1', { tabindex: -1 }, 'Buckets'),
    h('div', { class: 'toolbar' }, filter,
      button('Create bucket', createBucket, { icon: 'plus', kind: 'primary' })),
    panel('', load),
    h('div', { class: 'by-name' }, openByName()),
  ];
}
