// The tags of a bucket or an object.
import { ask, isError, putConfiguration, send } from './client.js';
import { formDialog } from './dialog.js';
import { field, h, name, note, textInput } from './dom.js';
import { button, iconButton, panel } from './feedback.js';
import * as xml from './xml.js';

/** @param {import('./client.js').Request} request */
const readTags = (request) => ask('GET', request).then(
  (root) => [...root.getElementsByTagName('Tag')].map(
    (tag) => ({ Key: xml.text(tag, 'Key'), Value: xml.text(tag, 'Value') })),
  (error) => (isError(error, 'NoSuchTagSet') ? [] : Promise.reject(error)));

/** @param {string} bucket @param {string} [key] */
export const tagsPanel = (bucket, key) => panel('Tags', async (reload) => {
  const request = { bucket, key, query: { tagging: '' } };
  /**
   * It reads them again, to keep what others have set meanwhile.
   * @param {string} Key @param {string | null} Value Null removes the tag.
   */
  const set = async (Key, Value) => {
    const others = (await readTags(request)).filter((tag) => tag.Key !== Key);
    const Tag = Value === null ? others : [...others, { Key, Value }];
    await (Tag.length > 0 ? putConfiguration(request, { Tagging: { TagSet: { Tag } } })
      : send('DELETE', request));
    await reload();
  };
  const add = () => {
    const [label, value] = [textInput({ required: true }), textInput()];
    return formDialog({ title: 'Set a tag', verb: 'Save' },
      [field('Key', label), field('Value', value)], () => set(label.value, value.value));
  };
  const tags = await readTags(request).catch(
    (error) => (isError(error, 'AccessDenied') ? null : Promise.reject(error)));
  return tags === null ? [note('This key cannot read the tags.')] : [
    ...tags.map(({ Key, Value }) => h('span', { class: 'chip' }, name(`${Key} = ${Value}`),
      iconButton('close', `Remove the tag ${Key}`, () => set(Key, null)))),
    button('Add tag', add, { icon: 'plus' }),
  ];
});
