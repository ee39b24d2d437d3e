// Making mirrored topics writable: what is still missing is shown first, for there is no way back.

import { ApiError, post } from './api.js';
import { ask } from './dialog.js';
import { draw, h } from './dom.js';
import { plural } from './format.js';
import { problem } from './notices.js';

const LOOK_MS = 2000;
const PATIENCE_MS = 60_000;
const MOST_SENTENCES = 12;

const pause = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });

/** Asks whether to promote these topics, or all for null. */
export async function promote(topics, done) {
  const closed = new AbortController();
  const state = h('div.proposal', { role: 'status' }, h('p.hint', null, 'Asking the source…'));
  const now = h('input', { type: 'checkbox', onchange: () => look() });
  const request = (isDryRun) => post(['mirrors', 'promotion'], { topics, now: now.checked, dry_run: isDryRun }, closed.signal);
  let looks = 0;
  let isSubmitted = false;
  const look = async () => {
    const own = (looks += 1);
    const shown = await request(true).then((report) => described(report, now.checked), (error) => closed.signal.aborted || problem(error));
    if (own !== looks || isSubmitted || closed.signal.aborted) return;
    draw(state, shown);
    await pause(LOOK_MS);
    if (own === looks && !isSubmitted && !closed.signal.aborted) look();
  };
  look();
  await ask({
    title: topics ? `Promote ${topics.join(', ')}?` : 'Promote all mirrored topics?',
    action: 'Promote', danger: true, typed: 'promote', wide: true,
    fields: [
      h('p', null, 'Stop the producers at the source first. After the promotion they may write here, and no more records come from '
        + `there. ${topics ? '' : 'The mirror takes no new topics. '}That cannot be taken back.`),
      state,
      h('label.check', null, now, 'Do not wait: leave behind what is missing, and abort open transactions'),
    ],
    submit: async () => {
      isSubmitted = true;
      now.disabled = true;
      try {
        await complete(() => request(false), state);
      } catch (error) {
        if (closed.signal.aborted) return;
        isSubmitted = false;
        now.disabled = false;
        look();
        throw error;
      }
    },
  });
  closed.abort();
  done();
}

/** Repeats the request until the topics are promoted. Once it has begun, it goes on without this page. */
async function complete(request, state) {
  let end = Date.now() + PATIENCE_MS;
  for (;;) {
    const report = await request();
    if (report.state === 'promoted') return;
    draw(state, described(report, false), h('p.hint', null, 'The promotion goes ahead as soon as nothing is missing.'));
    if (report.comparing) end = Date.now() + PATIENCE_MS;
    const isWaiting = report.state === 'waiting';
    if (isWaiting && (Date.now() > end || report.missing.some((one) => one.lasting))) {
      throw new ApiError('Not ready', `Nothing was promoted: ${(report.missing.find((one) => one.lasting) ?? report.missing[0])?.sentence}`);
    }
    await pause(500);
  }
}

function described({ state, topics, missing, warnings }, isForced) {
  const list = (kind, title, sentences) => sentences.length > 0 && h(`div.notice.${kind}`, null, h('strong', null, title),
    h('ul.sentences', null, sentences.slice(0, MOST_SENTENCES).map((sentence) => h('li', null, h('span', null, sentence))),
      sentences.length > MOST_SENTENCES && h('li', null, h('span', null, `and ${sentences.length - MOST_SENTENCES} more`))));
  const subject = plural(topics.length, 'topic is', 'topics are');
  const well = { ready: `Nothing is missing: ${subject} ready.`, promoting: `${subject} being promoted.`, promoted: `${subject} promoted.` };
  return [
    missing.length === 0 && well[state] && h('div.notice.good', null, h('span', null, well[state])),
    list(isForced ? 'error' : 'warn', isForced ? 'This will be left behind or aborted' : 'Still missing', missing.map((one) => one.sentence)),
    list('warn', 'Mind this', warnings),
  ];
}
