// Where the user is. It is kept in the URL's fragment, which no server sees and no browser
// normalizes.
import { h, name } from './dom.js';
import { folderOf, nameOf } from './format.js';

/**
 * @typedef {object} Place
 * @property {string} [view] 'trash', 'settings', 'keys', 'user', 'group' or 'policy'
 * @property {string} [bucket]
 * @property {string} [prefix]
 * @property {string} [key]
 */

/** @returns {Required<Place>} */
export function here() {
  const given = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  return { view: '', bucket: '', prefix: '', key: '', ...given };
}

/** @param {Place} place */
export const href = (place) =>
  `#${new URLSearchParams(Object.entries(place).filter(([, value]) => value))}`;

/** @param {Place} place */
export const go = (place) => location.assign(href(place));

/** @param {Place} place @param {...import('./dom.js').Child} content */
export const link = (place, ...content) => h('a', { href: href(place) }, ...content);

/** @param {Place} place @param {string} label @param {boolean} isCurrent */
export const tab = (place, label, isCurrent) =>
  h('a', { href: href(place), 'aria-current': isCurrent && 'page' }, label);

/**
 * The path and the tabs above each page of a bucket.
 * @param {Required<Place>} place
 */
export function bucketHeading({ view, bucket, prefix: given, key }) {
  const prefix = key ? folderOf(key) : given;
  const steps = [link({ bucket, view }, name(bucket))];
  let path = '';
  for (const segment of prefix.match(/[^/]*\/|[^/]+/g) || []) {
    path += segment;
    steps.push(link({ bucket, view, prefix: path }, name(segment.replace(/(.)\/$/s, '$1'))));
  }
  const parts = [...steps, ...(nameOf(key) ? [name(nameOf(key))] : [])];
  return [
    h('h1', { tabindex: -1 },
      ...parts.flatMap((part, i) => [i > 0 && h('span', { class: 'slash' }, ' / '), part])),
    h('nav', { class: 'tabs', 'aria-label': 'Bucket' },
      tab({ bucket, prefix }, 'Objects', view === ''),
      tab({ bucket, prefix, view: 'trash' }, 'Trash', view === 'trash'),
      tab({ bucket, view: 'settings' }, 'Settings', view === 'settings')),
  ];
}
