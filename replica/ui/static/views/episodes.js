// When problems began and ended.

import {h} from '../dom.js';
import {clock, plural, span} from '../format.js';
import {problemTitle} from '../health.js';
import {card, folded, note, serviceURL, status} from '../widgets.js';

const HOUR_MS = 3600e3;
const MIN_AXIS_MS = 60e3;

// historyCard needs the topic problems with its history.
export function historyCard(page) {
  const {history} = page.topics.problems?.data ?? {};
  if (!history) return null;
  const end = e => e.cleared ? Date.parse(e.cleared) : page.now;
  const episodes = history.episodes.filter(e => page.now - end(e) < HOUR_MS);
  const start = Math.max(page.now - HOUR_MS, Math.min(page.now - MIN_AXIS_MS, ...episodes.map(e => Date.parse(e.opened))));
  const position = time => Math.min(1, Math.max(0, (time - start) / (page.now - start)));
  const row = e => h('li',
    status(e.cleared ? 'idle' : toneOf(e), e.cleared ? 'Cleared' : 'Open'),
    h('div',
      h('strong', problemTitle(page, e.code) ?? e.code), ' · ', e.service ? h('a', {href: serviceURL(e.service)}, e.subject) : e.subject,
      h('div.soft.clamped', {title: e.found}, e.found)),
    h('div',
      h('span.track', {'aria-hidden': 'true'},
        h('span', {class: toneOf(e), '--from': position(Date.parse(e.opened)), '--to': position(end(e))})),
      h('span.soft', `${clock(e.opened)}, for ${span((end(e) - Date.parse(e.opened)) / 1e3)}`)));
  const hint = `What this replica has seen in the last hour, the newest first. The bars span ${clock(start)} to now`;
  return card({title: 'History of problems', id: 'history', hint: episodes.length > 0 && hint},
    episodes.length > 0 ? folded(episodes, 10, some => h('ul.episodes', some.map(row)))
      : note('This replica has seen none in the last hour.'),
    note('Outages of regions, replicas and services are followed all the time. Other short problems can fall between two checks.'),
    history.omitted > 0 && note(`${plural(history.omitted, 'older problem')} cannot be shown.`));
}

const toneOf = episode => episode.severity === 'error' ? 'bad' : 'warn';
