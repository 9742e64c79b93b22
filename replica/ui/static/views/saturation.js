// How much the clients of a service have in progress, and how near that is to a limit.

import {h} from '../dom.js';
import {count, percent, rate, span} from '../format.js';
import {card, meter} from '../widgets.js';

// saturationCard takes the saturation of a row of top, and is hidden without a breaker while nothing is in progress.
// A value that no client reports is a dash.
export function saturationCard(s) {
  if (!s || !(s.breaker || Object.values(s).some(value => value > 0))) return null;
  const figure = (name, value, detail, format = rate) => h('div',
    h('dt', name),
    h('dd', h('strong', value === undefined ? '–' : format(value)), detail && h('div.soft', detail)));
  const {breaker} = s;
  const longest = s.longestWaitSeconds >= 1 && `one for ${span(s.longestWaitSeconds)} or more`;
  return card({title: 'Saturation', id: 'saturation', hint: 'What its clients have in progress. A dash means unknown'},
    h('dl.statuses',
      figure('Open requests', s.openRequests),
      figure('Waiting', s.waitingRequests, longest),
      s.hangingRequests > 0 && figure('Hanging', s.hangingRequests, 'the server has stopped answering'),
      figure('Open connections', s.openConnections),
      figure('Queued', s.queuedRequests),
      h('div', h('dt', 'Circuit breaker'), h('dd', breaker ? [
        h('strong', percent(breaker.percent / 100)),
        meter(breaker.percent / 100, s.overflowsPerSecond > 0 ? 'bad' : 'busy'),
        h('div.soft', `${count(breaker.used)} of ${count(breaker.allowed)} ${breaker.limit}`),
      ] : h('strong', '–'))),
      figure('Overflows/s', s.overflowsPerSecond),
      figure('Retries/s', s.retriesPerSecond),
      figure('Ejected endpoints', s.ejectedEndpoints, null, count)));
}
