// The settings of a bucket.
import { send } from './client.js';
import { formDialog } from './dialog.js';
import { check, field, h, note, textInput } from './dom.js';
import { button, notify, panel } from './feedback.js';
import { bucketLockPanel } from './object_lock.js';
import { go } from './place.js';
import { Removal } from './remove.js';
import { lifecyclePanel } from './settings_lifecycle.js';
import { policyPanel } from './settings_policy.js';
import { quotaPanel } from './settings_quota.js';
import { versioningPanel } from './settings_versioning.js';
import { tagsPanel } from './tags.js';

/** @param {string} bucket */
function deleteBucket(bucket) {
  const typed = textInput({ required: true });
  const empties = h('input', { type: 'checkbox' });
  const progress = h('p', { role: 'status' });
  const content = [field(`Type ${bucket} to confirm`, typed),
    check('Delete all its objects and versions first', empties), progress];
  return formDialog({ title: 'Delete this bucket?', verb: 'Delete', isDanger: true }, content,
    async (closed) => {
      if (typed.value !== bucket) {
        throw new Error('That is not the name of this bucket.');
      }
      if (empties.checked) {
        const removal = new Removal(bucket, closed, progress);
        await removal.below('', true);
        removal.finish();
      }
      await send('DELETE', { bucket });
      notify('The bucket is deleted.');
      go({});
    });
}

/** @param {string} bucket */
export const settingsPage = (bucket) => [
  quotaPanel(bucket),
  tagsPanel(bucket),
  h('div', { class: 'pair' }, versioningPanel(bucket), bucketLockPanel(bucket)),
  lifecyclePanel(bucket),
  policyPanel(bucket),
  panel('Delete bucket', async () => [
    note('The bucket goes to the trash, from which only gfsctl undelete restores it.'),
    button('Delete bucket', () => deleteBucket(bucket), { kind: 'danger' }),
  ]),
];
