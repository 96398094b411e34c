// Tables, and the selection of their rows.
import { h } from './dom.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {[title: Child, className?: string]} Column */

/** @param {Column[]} columns */
export function table(columns) {
  const body = h('tbody');
  const heads = columns.map(([title, kind = '']) => h('th', { scope: 'col', class: kind },
    kind === 'actions' ? h('span', { class: 'unseen' }, title) : title));
  return {
    element: h('table', {}, h('thead', {}, h('tr', {}, ...heads)), body),
    body,
    /** @param {...(Child | Child[])} cells */
    add: (...cells) => body.appendChild(h('tr', {}, ...cells.map(
      (cell, i) => h('td', { class: columns[i][1] || false }, ...[cell].flat())))),
  };
}

/** @template Item */
export class Selection {
  /** @param {...HTMLButtonElement} actions They are enabled while something is selected. */
  constructor(...actions) {
    /** @type {Map<HTMLInputElement, Item>} */
    this.boxes = new Map();
    this.actions = actions;
    this.all = h('input', { type: 'checkbox', 'aria-label': 'Select all' });
    this.all.onchange = () => {
      this.boxes.forEach((_, box) => (box.checked = this.all.checked));
      this.update();
    };
    this.update();
  }

  /** @param {Item} item @param {string} label */
  box(item, label) {
    const box = h('input', { type: 'checkbox', 'aria-label': `Select ${label}` });
    box.onchange = () => this.update();
    this.boxes.set(box, item);
    return box;
  }

  items() {
    return [...this.boxes].filter(([box]) => box.checked).map(([, item]) => item);
  }

  clear() {
    this.boxes.clear();
    this.update();
  }

  update() {
    const count = this.items().length;
    this.actions.forEach((action) => (action.disabled = count === 0));
    this.all.checked = count > 0 && count === this.boxes.size;
    this.all.indeterminate = count > 0 && count < this.boxes.size;
  }
}
