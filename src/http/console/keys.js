// Shortcuts: single keys where nothing is being typed.

import { h } from './dom.js';
import { ask } from './dialog.js';
import { go } from './router.js';

const PLACES = { o: '', t: 'topics', g: 'groups', q: 'queues', c: 'cluster', m: 'mirrors', s: 'security', l: 'timeline' };
const SHORTCUTS = [
  ['g then o, t, g, q, c, m, s, l', 'Overview, topics, groups, queues, cluster, mirrors, security, timeline (the log of what happened)'],
  ['Ctrl K', 'Go to a topic or a group by its name'],
  ['/', 'Search on this page'],
  ['↑ ↓ or k j', 'Move through the rows of a list; also Home, End, Page Up and Page Down'],
  ['Enter', 'Open the row; in a search field, the only match'],
  ['n', 'New: a topic, a message in a topic, an ACL, a user or a quota'],
  ['Ctrl Enter', 'Send the form'],
  ['d', 'Light, dark, or the system’s setting'],
  ['Esc', 'Close, or cancel a search'],
  ['?', 'This list'],
];

/** Listens for the console's keys: `actions` by key, and `jump` for Ctrl K. */
export function listen(actions) {
  let isGoing = false;
  addEventListener('keydown', (event) => {
    const { key, target } = event;
    if ((event.ctrlKey || event.metaKey) && key === 'k') {
      event.preventDefault();
      if (!document.querySelector('dialog[open]')) actions.jump();
      return;
    }
    const isTyping = target.closest?.('input, textarea, select, dialog');
    if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
    if (isGoing && key in PLACES) {
      event.preventDefault();
      go(PLACES[key] ? [PLACES[key]] : []);
    } else if (key === '/') {
      event.preventDefault();
      const search = document.querySelector('main input[type=search]');
      if (search) search.select();
      else actions.jump();
    } else if (key === 'n') {
      event.preventDefault();
      document.querySelector('main [data-new]')?.click();
    } else if (key === 'ArrowDown' || key === 'j') {
      const isNowhere = target === document.body || target.id === 'main';
      const row = isNowhere && document.querySelector('main .list [data-row][tabindex="0"]');
      if (row) {
        event.preventDefault();
        row.focus();
      }
    } else {
      actions[key]?.();
    }
    isGoing = key === 'g' && !isGoing;
  });
}

export function help() {
  ask({
    title: 'Keyboard shortcuts',
    fields: [h('dl.keys', null, SHORTCUTS.map(([keys, meaning]) =>
      [h('dt', null, h('kbd', null, keys)), h('dd', null, meaning)]))],
  });
}
