// Users, groups and named policies, for administrators.
import { formDialog } from './dialog.js';
import { field, fill, h, name, note, select, textInput } from './dom.js';
import { button, iconButton, panel, run } from './feedback.js';
import { callIam } from './iam.js';
import { table } from './table.js';
import * as xml from './xml.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {() => Promise<void>} Reload */

const BUILT_IN = ['readonly', 'readwrite', 'writeonly'];

/** @param {string} Change @param {string} Name */
const change = (Change, Name, Value = '', PolicyDocument = '') =>
  callIam('ChangeAccount', { Change, Name, Value, PolicyDocument });

/** @param {Element} item @param {string} element */
const texts = (item, element) => xml.children(item, element).map((one) => one.textContent || '');

/**
 * A page of the gateway may be empty although more follow.
 * @param {string} Kind @param {string} after @param {number} least
 */
async function list(Kind, after, least) {
  const items = [];
  let Marker = after;
  do {
    const root = await callIam('ListAccounts', { Kind, Marker });
    items.push(...root.getElementsByTagName('member'));
    Marker = xml.text(root, 'Marker');
  } while (Marker && items.length < least);
  return { items, next: Marker };
}

/**
 * Names that can be removed, and a button that adds one.
 * @param {'group' | 'policy'} kind @param {string} holder @param {string[]} names
 * @param {(name: string, isOn: boolean) => Promise<unknown>} set
 */
function chips(kind, holder, names, set) {
  const title = `Add a ${kind} to ${holder}`;
  const add = async () => {
    const others = (await list(kind, '', Infinity)).items.map((item) => xml.text(item, 'Name'))
      .filter((one) => !names.includes(one));
    if (others.length === 0) {
      throw new Error(`There is no further ${kind}. Create one first.`);
    }
    const choice = select(Object.fromEntries(others.map((one) => [one, one])), '');
    await formDialog({ title, verb: 'Add' }, [field('Name', choice)],
      () => set(choice.value, true));
  };
  return [...names.map((one) => h('span', { class: 'chip' }, name(one),
    iconButton('close', `Remove ${one} from ${holder}`, () => set(one, false)))),
  iconButton('plus', title, add)];
}

/** @param {string} kind @param {Element} item @param {Reload} reload */
function policiesOf(kind, item, reload) {
  const [holder, own] = [xml.text(item, 'Name'), texts(item, 'AttachedPolicy')];
  return [
    ...texts(item, 'Policy').filter((one) => !own.includes(one)).map((one) =>
      h('span', { class: 'chip note', title: 'From a group or the provider' }, name(one))),
    ...chips('policy', holder, own,
      (one, isOn) => change(`${kind}-${isOn ? 'attach' : 'detach'}`, holder, one).then(reload)),
  ];
}

/** @param {string} kind @param {string} which @param {Reload} reload */
const deleteButton = (kind, which, reload) => iconButton('trash', `Delete the ${kind} ${which}`,
  () => formDialog({ title: `Delete this ${kind}?`, verb: 'Delete', isDanger: true },
    [h('p', {}, name(which))], () => change(`${kind}-rm`, which).then(reload)));

/** @param {string} prefix A marker just below all names that begin with it. */
const before = (prefix) =>
  prefix.replace(/.$/, (last) => `${String.fromCharCode(last.charCodeAt(0) - 1)}~`);

/** @param {string} kind @param {Reload} reload */
function edit(kind, reload, which = '', text = '') {
  const input = textInput({ required: true, value: which, readonly: which !== '' });
  const editor = h('textarea', { rows: 14, spellcheck: 'false', required: true }, text);
  return formDialog({ title: `${which ? 'Change the' : 'Create a'} ${kind}`, verb: 'Save' },
    [field('Name', input), kind === 'policy' && field('Policy in JSON', editor)], async () => {
      const wanted = input.value.trim();
      const { items } = await list(kind, before(wanted), 1);
      if (!which && items.some((item) => xml.text(item, 'Name') === wanted)) {
        throw new Error(`A ${kind} with this name already exists.`);
      }
      await change(`${kind}-add`, wanted, '', editor.value).then(reload);
    });
}

/**
 * @type {Record<string, {title: string, hint: string, columns: string[],
 *   cells: (item: Element, which: string, reload: Reload) => (Child | Child[])[]}>}
 */
export const TEAM_PAGES = {
  user: {
    title: 'Users',
    hint: 'People of an identity provider appear after their first sign-in.',
    columns: ['Signs in with', 'Groups', 'Policies'],
    cells(item, user, reload) {
      const verb = xml.text(item, 'Disabled') === 'true' ? 'Enable' : 'Disable';
      const toggle = () => formDialog({ title: `${verb} this user?`, verb },
        [h('p', {}, name(user))], () => change(`user-${verb.toLowerCase()}`, user).then(reload));
      const called = xml.text(item, 'DisplayName');
      return [
        [name(xml.text(item, 'Identity') || 'keys or credentials'),
          called && called !== user && h('span', { class: 'chip note' }, name(called)),
          verb === 'Enable' && h('span', { class: 'badge' }, 'disabled')],
        chips('group', user, texts(item, 'Group'),
          (group, isOn) => change(isOn ? 'group-join' : 'group-leave', group, user).then(reload)),
        policiesOf('user', item, reload), button(verb, toggle)];
    },
  },
  group: {
    title: 'Groups',
    hint: 'Add members on the page Users, or at the identity provider.',
    columns: ['Gid', 'Policies'],
    cells: (item, group, reload) => [xml.text(item, 'Id'), policiesOf('group', item, reload),
      deleteButton('group', group, reload)],
  },
  policy: {
    title: 'Policies',
    hint: 'A policy grants access in S3 to the users and groups that have it.',
    columns: ['Document'],
    cells(item, policy, reload) {
      const text = JSON.stringify(JSON.parse(xml.text(item, 'PolicyDocument')), null, 2);
      return [h('details', {}, h('summary', {}, 'Show'), h('pre', { tabindex: 0 }, text)),
        BUILT_IN.includes(policy) ? h('span', { class: 'badge' }, 'built in')
          : [button('Change', () => edit('policy', reload, policy, text)),
            deleteButton('policy', policy, reload)]];
    },
  },
};

/** @param {string} kind */
export function teamPage(kind) {
  const { title, hint, columns, cells } = TEAM_PAGES[kind];
  const filter = textInput(
    { type: 'search', placeholder: 'Name begins with…', 'aria-label': 'Name begins with' });
  const rows = table([['Name'], ...columns.map((one) => /** @type {[string]} */ ([one])),
    ['Actions', 'actions']]);
  const footer = h('div', { class: 'footer' });
  let requests = 0;
  /** @param {string} after */
  const load = async (after) => {
    const number = ++requests;
    const { items, next } = await list(kind, after, 1);
    if (number !== requests) {
      return;
    }
    fill(rows.body);
    for (const item of items) {
      const which = xml.text(item, 'Name');
      if (which.startsWith(filter.value) && !/^(admin@|gfs-peer)/.test(which)) {
        rows.add(name(which), ...cells(item, which, () => load(after)));
      }
    }
    fill(footer, note(hint),
      next && next.startsWith(filter.value) && button('Next page', () => load(next)));
  };
  const reload = () => load(before(filter.value));
  filter.oninput = () => run(h('div'), reload);
  return [h('h1', { tabindex: -1 }, title), panel('', () => reload().then(() => [
    h('div', { class: 'toolbar' }, filter,
      button(`Create ${kind}`, () => edit(kind, reload), { icon: 'plus', kind: 'primary' })),
    rows.element, footer]))];
}
