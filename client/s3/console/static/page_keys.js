// The access keys of all users, for administrators.
import { copyButton, formDialog, showDialog } from './dialog.js';
import { field, h, name, note, row, select, textInput } from './dom.js';
import { button, iconButton, notify, panel } from './feedback.js';
import * as format from './format.js';
import { callIam } from './iam.js';
import { table } from './table.js';
import * as xml from './xml.js';

/** @type {Record<string, string>} */
const KINDS = {
  'read-write': 'Read and write',
  'read-only': 'Read only',
  'write-only': 'Write only',
  policy: 'Limited by a policy',
  admin: 'Administrator',
};

/** @param {Element} key */
function showSecret(key) {
  /** @param {string} label @param {string} element */
  const line = (label, element) => {
    const input = textInput({ readonly: true, value: xml.text(key, element) });
    return row(field(label, input), copyButton(input));
  };
  return showDialog('The new key', (close) => [
    h('p', { class: 'warning' }, 'Copy the secret key now. It is not shown again.'),
    line('Access key', 'AccessKeyId'),
    line('Secret key', 'SecretAccessKey'),
    row(button('Done', close, { kind: 'primary' })),
  ]);
}

/** @param {() => Promise<void>} reload */
async function createKey(reload) {
  const [user, uid, gids, bucket, prefix] = [textInput({ required: true }),
    h('input', { type: 'number', min: 0 }), textInput(), textInput(), textInput()];
  const [label, end] = [textInput({ maxlength: 64 }), h('input', { type: 'date' })];
  const kind = select(KINDS, 'read-write');
  const policy = h('textarea', { rows: 8, spellcheck: 'false', required: true });
  const scope = row(field('Only this bucket', bucket), field('Only this prefix', prefix));
  const policyField = field('Policy in JSON', policy);
  const update = () => {
    scope.hidden = kind.value === 'policy' || kind.value === 'admin';
    policyField.hidden = policy.disabled = kind.value !== 'policy';
  };
  kind.onchange = update;
  update();
  const content = [field('User', user), field('Access', kind), scope, policyField,
    row(field('What it is for', label), field('Expires', end)),
    h('details', {}, h('summary', {}, 'Numeric ids, for the first key of a user'),
      row(field('Uid', uid), field('Gids, with commas', gids)))];
  /** @type {Element[]} */
  const created = [];
  await formDialog({ title: 'Create an access key', verb: 'Create' }, content, async () => {
    created.push(await callIam('CreateAccessKey', {
      UserName: user.value,
      Name: label.value,
      Expiration: end.value && new Date(`${end.value}T00:00`).toISOString(),
      Uid: uid.value,
      Gids: gids.value.replace(/ /g, ''),
      ...(kind.value === 'admin' ? { Admin: 'true' } : {}),
      ...(kind.value === 'policy' ? { PolicyDocument: policy.value } : {}),
      ...(scope.hidden ? {} : { Access: kind.value, Bucket: bucket.value, Prefix: prefix.value }),
    }));
  });
  for (const key of created) {
    await showSecret(key);
    await reload();
  }
}

/** @param {Element} key @param {() => Promise<void>} reload */
async function deleteKey(key, reload) {
  const id = xml.text(key, 'AccessKeyId');
  const content = [h('p', {}, 'Clients and shared links that use the key ', name(id), ' of ',
    name(xml.text(key, 'UserName')), ' stop working.')];
  if (await formDialog({ title: 'Delete this key?', verb: 'Delete', isDanger: true }, content,
    () => callIam('DeleteAccessKey', { AccessKeyId: id }))) {
    notify('The key is deleted.');
    await reload();
  }
}

/** @param {Element} key @returns {import('./dom.js').Child[]} */
function describeAccess(key) {
  const [policy, bucket] = [xml.text(key, 'PolicyDocument'), xml.text(key, 'Bucket')];
  if (xml.text(key, 'Admin') === 'true') {
    return [KINDS.admin];
  }
  if (policy) {
    return [h('details', {}, h('summary', {}, KINDS.policy), h('pre', { tabindex: 0 }, policy))];
  }
  return [KINDS[xml.text(key, 'Access')],
    bucket && ' in ', bucket && name(`${bucket}/${xml.text(key, 'Prefix')}`)];
}

async function listKeys() {
  const keys = [];
  let marker = '';
  do {
    const root = await callIam('ListAccessKeys', { MaxItems: '1000', Marker: marker });
    keys.push(...root.getElementsByTagName('member'));
    marker = xml.text(root, 'IsTruncated') === 'true' ? xml.text(root, 'Marker') : '';
  } while (marker);
  return keys.sort((a, b) => xml.text(a, 'UserName').localeCompare(xml.text(b, 'UserName')));
}

export const keysPage = () => [
  h('h1', { tabindex: -1 }, 'Access keys'),
  panel('', async (reload) => {
    const list = table([['User'], ['Access key'], ['Access'], ['Created', 'time'],
      ['Expires', 'time'], ['Actions', 'actions']]);
    for (const key of await listKeys()) {
      const id = xml.text(key, 'AccessKeyId');
      list.add(name(xml.text(key, 'UserName')),
        [h('code', {}, name(id)), xml.text(key, 'Name') && ' ', name(xml.text(key, 'Name')),
          xml.text(key, 'Status') !== 'Active' && h('span', { class: 'badge' }, 'unusable')],
        describeAccess(key), format.date(xml.text(key, 'CreateDate')),
        xml.text(key, 'Expiration') && format.date(xml.text(key, 'Expiration')),
        iconButton('trash', `Delete the key ${id}`, () => deleteKey(key, reload)));
    }
    return [
      h('div', { class: 'toolbar' }, note('A key has at most the permissions of its user.'),
        button('Create key', () => createKey(reload), { icon: 'plus', kind: 'primary' })),
      list.element,
    ];
  }),
];
