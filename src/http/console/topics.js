// All topics: found by a few letters, sorted by what one looks for, and new ones made.

import { post } from './api.js';
import { ask, field, search } from './dialog.js';
import { draw, h } from './dom.js';
import { bytes, count, plural } from './format.js';
import { fresh } from './fresh.js';
import { canChange } from './live.js';
import { badge, empty, noTopics } from './notices.js';
import { go, keep, link } from './router.js';
import { figure, table } from './table.js';

const ONLY = {
  '': ['All', () => true],
  'under-replicated': ['Under-replicated', (topic) => topic.under_replicated > 0],
  offline: ['Offline', (topic) => topic.offline > 0],
};

export function show(main, { query }, signal) {
  const alert = h('div');
  const found = h('span.hint', { role: 'status' });
  const choices = h('div.choices', { role: 'group', 'aria-label': 'Show' });
  const actions = h('div.actions');
  let topics = null;
  let shown = [];
  let only = query.only in ONLY ? query.only : '';

  const list = table({
    label: 'Topics', signal, key: (topic) => topic.name, href: (topic) => link(['topics', topic.name]),
    sort: { name: 'Topic', down: false }, empty: () => topics && nothing(topics.length, text.value),
    columns: [
      { name: 'Topic', by: (topic) => topic.name, cell: (topic) => [topic.name, topic.mirrored && [' ', badge('mirrored', 'ink')]] },
      {
        name: 'Health', width: '7.5rem', live: true, cell: health,
        by: (topic) => -topic.offline * 1e6 - topic.under_replicated,
      },
      figure('Partitions', '7rem', (topic) => topic.partitions, { class: 'roomy' }),
      figure('Replicas', '6.5rem', (topic) => topic.replication_factor, { class: 'wide' }),
      figure('Written', '7rem', (topic) => topic.bytes_in, { class: 'wide', format: rate }),
      figure('Size', '6.5rem', (topic) => topic.size_bytes, { format: bytes }),
    ],
  });

  const filter = () => {
    if (!topics) return;
    const wanted = text.value.trim().toLowerCase();
    shown = topics.filter((topic) => ONLY[only][1](topic) && topic.name.toLowerCase().includes(wanted)
      && (internal.checked || !topic.internal || wanted.startsWith('_')));
    draw(found, shown.length < topics.length && `${count(shown.length)} of `, plural(topics.length, 'topic'));
    draw(choices, Object.entries(ONLY).map(([name, [text]]) => h('button', {
      type: 'button', 'aria-pressed': String(only === name),
      onclick: () => { only = name; keep({ only }); filter(); },
    }, text)));
    draw(actions, canChange()
      && h('button.primary', { type: 'button', 'data-new': true, onclick: () => create() }, 'Create a topic'));
    list.set(shown);
  };
  const text = search('Search topics', {
    value: query.q ?? '',
    oninput: () => { keep({ q: text.value }); filter(); },
    onkeydown: (event) => {
      if (event.key !== 'Enter') return;
      if (text.value && shown.length === 1) go(['topics', shown[0].name]);
      else list.enter();
    },
  });
  const internal = h('input', {
    type: 'checkbox', checked: Boolean(query.internal),
    onchange: () => { keep({ internal: internal.checked ? 1 : '' }); filter(); },
  });

  main.append(h('div.head', null, h('h1', null, 'Topics'), actions), alert,
    h('div.toolbar', null, text, choices, h('label.check', null, internal, 'Internal'), found), list.element);
  fresh(['topics'], { signal, alert, show: (answer) => { topics = answer.topics; filter(); } });
  if (query.new) {
    keep({ new: '' });
    create();
  }
}

function health(topic) {
  if (topic.offline) return badge(`${topic.offline} offline`, 'bad');
  return topic.under_replicated ? badge(`${topic.under_replicated} behind`, 'warn') : badge('in sync', 'good');
}

const rate = (value) => (value == null ? '–' : `${bytes(value)}/s`);

function nothing(topics, wanted) {
  if (!topics) return noTopics();
  return empty('No topic matches',
    h('p', null, wanted ? `None of those shown has “${wanted}” in its name.` : 'None is in this state.'));
}

/** Asks what topic to make, perhaps with that name. */
export function create(wanted = '') {
  const name = h('input', {
    value: wanted, required: true, autofocus: true, pattern: '[a-zA-Z0-9._\\-]{1,249}', spellcheck: 'false', autocomplete: 'off',
  });
  const partitions = h('input', { type: 'number', min: 1, placeholder: 'cluster default' });
  const replicas = h('input', { type: 'number', min: 1, placeholder: 'cluster default' });
  const configs = h('textarea', { rows: 3, spellcheck: 'false', placeholder: 'retention.ms=86400000' });
  const number = (input) => (input.value ? Number(input.value) : null);
  ask({
    title: 'Create a topic', action: 'Create',
    fields: [
      field('Name', name, 'Letters, digits, dots, hyphens and underscores'),
      h('div.pair', null, field('Partitions', partitions), field('Replicas of each', replicas)),
      field('Configuration', configs, 'One name=value per line. You can change it later.'),
    ],
    submit: async () => {
      await post(['topics'], {
        name: name.value, partitions: number(partitions), replication_factor: number(replicas),
        configs: entries(configs.value),
      });
      go(['topics', name.value]);
    },
  });
}

/** Lines of `name=value`. */
function entries(text) {
  const lines = text.split('\n').map((line) => line.trim()).filter(Boolean);
  return Object.fromEntries(lines.map((line) => {
    const at = line.indexOf('=');
    if (at < 1) throw Object.assign(new Error(`“${line}” is not name=value.`), { code: 'Configuration' });
    return [line.slice(0, at).trim(), line.slice(at + 1).trim()];
  }));
}
