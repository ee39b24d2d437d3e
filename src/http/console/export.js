// Messages as a file: what is shown, or everything like it.

import { address } from './api.js';
import { ask, field, select } from './dialog.js';
import { h } from './dom.js';
import { plural } from './format.js';
import { start } from './reading.js';

const FORMATS = [['jsonl', 'JSON lines, for programs'], ['csv', 'CSV, for spreadsheets']];
const SEPARATORS = [['comma', 'Commas'], ['semicolon', 'Semicolons'], ['tab', 'Tabs']];

/** Asks what to save of a topic, of which `shown` messages are shown as `wanted` (see seeking). */
export function saveAs(topic, wanted, shown) {
  const { search, from, partition } = wanted;
  const isFromHere = from === 'offset' || from === 'time';
  const which = [['all', search ? 'Everything that the search finds' : isFromHere ? 'Everything from here on' : 'All messages']];
  if (shown) which.unshift(['shown', `The ${plural(shown, 'message')} of this list`]);
  const format = select(FORMATS, 'jsonl', {
    autofocus: true, onchange: () => { cells.hidden = format.value !== 'csv'; },
  });
  const separator = select(SEPARATORS, 'comma');
  const scope = select(which, which[0][0]);
  const cells = h('div', { hidden: true }, field('Between the cells', separator,
    'Semicolons where numbers are written with a comma, as in most of Europe. A cell begins with an apostrophe where '
    + 'a spreadsheet would take the text for a formula, a number or a date. Bytes that are no text are in base64.'));
  ask({
    title: 'Export messages', action: 'Download',
    fields: [field('Messages', scope, search && 'Everything that a search finds is in order only within each partition.'), field('Format', format), cells],
    submit: () => {
      const query = {
        format: format.value, separator: format.value === 'csv' ? separator.value : null, partition,
        from: isFromHere && !search ? null : from === 'start' || isFromHere ? 'start' : 'end', ...start(wanted),
        query: search?.query, in: search?.in, json_path: search?.json_path,
        limit: scope.value === 'shown' ? shown : null,
      };
      // The browser saves it while it comes, however much that is.
      const link = h('a', { href: address(['topics', topic, 'export'], query), download: '' });
      document.body.append(link);
      link.click();
      link.remove();
    },
  });
}
