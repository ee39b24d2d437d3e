// Questions: a form over the page. What the node refuses is shown in the form, and nothing typed is lost.

import { draw, h } from './dom.js';
import { problem } from './notices.js';

/**
 * Asks with `fields`, and calls `submit()` when told to. Resolves with its result, or with undefined when
 * closed. `typed` is a name to type before something that cannot be taken back. `firm` has no way around it.
 * `waits(ready)` gets what to call once there is something to submit. `leave` is the text of the button that closes it.
 */
export function ask({ title, fields = [], action, danger, typed, submit, stays, wide, firm, waits, leave }) {
  const refused = h('div');
  const button = h(danger ? 'button.danger' : 'button.primary', { disabled: Boolean(typed || waits) }, action);
  let isReady = !waits;
  let isBusy = false;
  const allow = () => { button.disabled = isBusy || !isReady || Boolean(typed && name.value !== typed); };
  const name = typed && h('input', { autocomplete: 'off', spellcheck: 'false', autofocus: true, oninput: allow });
  waits?.((given) => {
    isReady = given;
    allow();
  });
  let result;
  const close = () => dialog.close();
  const form = h('form', {
    onsubmit: async (event) => {
      event.preventDefault();
      if (button.disabled) return;
      isBusy = true;
      allow();
      draw(refused);
      try {
        result = await submit();
        if (!stays) close();
      } catch (error) {
        draw(refused, problem(error));
      }
      isBusy = false;
      allow();
    },
    onkeydown: (event) => {
      if (event.key !== 'Enter') return;
      if (event.ctrlKey || event.metaKey) form.requestSubmit();
      // What stays open sends one thing after the other: none of them by the way.
      else if (stays && event.target.tagName === 'INPUT') event.preventDefault();
    },
  },
  h('h2', null, title), ...fields,
  typed && field(h('span', null, 'Type ', h('code', null, typed), ' to confirm'), name),
  refused,
  h('div.actions', null, action && button,
    !firm && h('button', { type: 'button', onclick: close }, leave ?? (action && !stays ? 'Cancel' : 'Close'))));
  const dialog = h(wide ? 'dialog.wide' : 'dialog', { 'aria-label': title }, form);
  if (firm) dialog.addEventListener('cancel', (event) => event.preventDefault());
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => {
      dialog.remove();
      resolve(result);
    });
  });
}

let hints = 0;

/** A labelled input with a hint below it. */
export function field(label, input, hint) {
  const id = hint && `hint-${hints += 1}`;
  if (hint) input.setAttribute('aria-describedby', id);
  return h('div.field', null, h('label', null, h('span', null, label), input), hint && h('small', { id }, hint));
}

/** A field to search in, found by the key `/`. */
export function search(label, attributes) {
  return h('input', { type: 'search', placeholder: label, 'aria-label': label, spellcheck: 'false', ...attributes });
}

/** A choice: `options` are `[value, text]`. */
export function select(options, chosen, attributes) {
  return h('select', attributes, options.map(([value, text]) =>
    h('option', { value, selected: String(value) === String(chosen ?? '') }, text)));
}
