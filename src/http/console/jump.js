// Go to a topic or a group by a few letters of its name.

import { get } from './api.js';
import { draw, h } from './dom.js';
import { problem } from './notices.js';
import { link } from './router.js';
import { mayOpen } from './session.js';

const MOST = 12;

export function jump() {
  let places = ['Overview', 'Topics', 'Groups', 'Queues', 'Cluster', 'Mirrors', 'Security', 'Timeline'].map((name) =>
    ({ name, kind: 'page', path: name === 'Overview' ? [] : [name.toLowerCase()] })).filter(({ path }) => mayOpen(path[0]));
  let matches = [];
  let chosen = 0;
  const found = h('ul', { role: 'listbox', id: 'found', 'aria-label': 'Places' });
  const trouble = h('div');
  const input = h('input', {
    type: 'search', placeholder: 'Topic or group', autofocus: true, spellcheck: 'false', autocomplete: 'off',
    role: 'combobox', 'aria-label': 'Go to', 'aria-expanded': 'true', 'aria-controls': 'found',
    oninput: () => { chosen = 0; show(); },
    onkeydown: (event) => {
      const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
      if (step) chosen = (chosen + step + matches.length) % (matches.length || 1);
      else if (event.key === 'Enter' && matches[chosen]) open(matches[chosen]);
      else return;
      event.preventDefault();
      show();
    },
  });
  const dialog = h('dialog.jump', { 'aria-label': 'Go to' }, input, trouble, found);
  const leave = new AbortController();

  function open(place) {
    dialog.close();
    location.hash = link(place.path);
  }

  function show() {
    const wanted = input.value.trim().toLowerCase();
    // Names that begin with what was typed come first, then short ones.
    const rank = ({ name }) => (name.toLowerCase().startsWith(wanted) ? 0 : 1000) + name.length;
    matches = places.filter(({ name }) => name.toLowerCase().includes(wanted));
    if (wanted) matches.sort((a, b) => rank(a) - rank(b));
    matches = matches.slice(0, MOST);
    draw(found, matches.map((place, index) => h('li', {
      role: 'option', id: `found-${index}`, 'aria-selected': String(index === chosen), onclick: () => open(place),
    }, h('span', null, place.name), h('small', null, place.kind))));
    if (!matches.length) draw(found, h('li.hint', null, 'No topic or group has this in its name.'));
    input.setAttribute('aria-activedescendant', matches.length ? `found-${chosen}` : '');
  }

  const add = (list) => {
    places = places.concat(list);
    show();
  };
  const refuse = (error) => leave.signal.aborted || draw(trouble, problem(error));
  get(['topics'], {}, leave.signal).then(({ topics }) =>
    add(topics.map(({ name }) => ({ name, kind: 'topic', path: ['topics', name] }))), refuse);
  get(['groups'], {}, leave.signal).then(({ groups }) =>
    add(groups.map(({ group_id: name, protocol }) => {
      const kind = protocol === 'share' ? 'queue' : 'group';
      return { name, kind, path: [`${kind}s`, name] };
    })), refuse);

  dialog.addEventListener('close', () => {
    leave.abort();
    dialog.remove();
  });
  dialog.addEventListener('click', (event) => event.target === dialog && dialog.close());
  document.body.append(dialog);
  dialog.showModal();
  show();
}
