// One drill: its progress while it runs, and its report afterwards.

import {flowChart} from '../charts/flows.js';
import {isLarge} from '../charts/matrix.js';
import {call} from '../connection.js';
import {h} from '../dom.js';
import {seconds, sentence, span} from '../format.js';
import {regionName} from '../health.js';
import {ago, badge, card, changeButton, empty, facts, failure, heading, loaded, meter, notice, readOnlyNote, status, table} from '../widgets.js';

const verdicts = {passed: ['good', 'Passed'], failed: ['bad', 'Failed'], unproven: ['warn', 'Unproven'], judging: ['busy', 'Judging']};
const outcomes = {succeeded: 'idle', stopped: 'idle', interrupted: 'warn'};
const votes = {granted: 'good', refused: 'bad'};

// drillState returns a tone and a word. A drill that ran to its end may have proven nothing, so only the verdict of its
// report makes it green.
export function drillState(d, verdict) {
  if (!d.outcome) return ['busy', d.state === 'pending' ? 'Voting' : `Running: ${d.phase}`];
  return verdicts[verdict] ?? [outcomes[d.outcome] ?? 'bad', outcomeOf(d)];
}

export const outcomeOf = d => ({succeeded: 'Completed', failed: 'Not started'})[d.outcome] ?? sentence(d.outcome);

const find = page => page.topics.operations?.data?.drills.find(d => d.id === page.id);
const serviceOf = d => /, service (\S+)$/.exec(d?.scope)?.[1];

export default {
  parent: '/operations',
  title: page => 'Drill ' + page.id,
  topics: page => {
    const d = find(page);
    if (d?.state === 'ended') return {operations: {}, report: {id: page.id}};
    return {operations: {}, ...serviceOf(d) && {service: {resolve: {service: serviceOf(d)}}}};
  },
  render: page => [h('a.back', {href: '/operations'}, '← Drills and rollouts'), loaded(page.topics.operations, () => details(page, find(page)))],
};

function details(page, d) {
  if (!d) return [heading(page.id), h('section.card', empty('This replica does not know this drill', h('p', 'Only the most recent drills are kept.')))];
  const ended = d.state === 'ended';
  const verdict = page.topics.operations.data.drillVerdicts[d.id];
  const [tone, word] = drillState(d, verdict);
  const subtitle = [`Drill ${d.id}, created `, ago(d.created, page.now), ended && `. ${outcomeOf(d)}.`];
  return [
    heading([`${sentence(d.kind)} ${d.scope}`, badge(tone, word)], subtitle, !ended && stopButton(page, d)),
    failure(page.state),
    h('div.stack',
      d.detail && notice(ended ? outcomes[d.outcome] ?? 'bad' : 'busy', sentence(d.detail)),
      d.ignored && notice('warn', 'Some services ignore this drill', d.ignored)),
    ended ? loaded(page.topics.report, ({url}) => report(page, url, verdict)) : progress(page, d),
  ];
}

function stopButton(page, d) {
  const ask = ['Stop the drill?', 'It ends in every region, and the traffic returns.', 'Stop the drill'];
  const stop = () => call('stop-drill', {id: d.id, reason: 'stopped from the web page'});
  return [readOnlyNote(page), changeButton(page, 'Stop the drill', {id: 'stop', class: 'danger', ask}, stop)];
}

function progress(page, d) {
  let before = 0;
  const phases = ['ramp', 'hold', 'return'].filter(phase => seconds(d[phase]) > 0).map(phase => {
    const length = seconds(d[phase]);
    const done = (seconds(d.elapsed) - before) / length;
    before += length;
    return h('li', {'--length': length, 'aria-current': d.phase === phase && 'step'}, meter(done, 'busy'), h('strong', sentence(phase)), ' ', h('span.soft', span(length)));
  });
  return [
    card({title: 'Progress', hint: 'The report opens here when the drill ends'}, h('ol.phases', phases), facts([
      ['Effect', `${d.sharePercent}%`], ['Remaining', d.remaining && span(seconds(d.remaining))], ['Started by', d.actor],
      ['Reason', d.reason], ['Safety rules', d.forced ? status('warn', 'Ignored by force') : 'In effect'],
    ])),
    h('div.columns', {class: isLarge(page) && 'single'},
      flows(page, d),
      card({title: 'Votes'}, table(['Region', 'Vote', 'In effect'], d.ballots.map(b => [
        regionName(page, b.region), [status(votes[b.vote] ?? 'idle', b.vote), (b.end || b.reason) && h('div.soft', b.end || b.reason)], b.acks.at(-1)?.phase ?? '–',
      ])))),
  ];
}

// flows draws only the service of a drill that has one.
function flows(page, d) {
  const title = 'Where clients are sent';
  if (!serviceOf(d)) return card({title, hint: 'Averaged over all services'}, flowChart(page, page.overview.flows));
  return card({title, hint: serviceOf(d)}, loaded(page.topics.service, service => flowChart(page, service.flows)));
}

// report shows the same document as "federator drill report -o html". Its frame runs no scripts.
function report(page, url, verdict) {
  const {theme} = document.documentElement.dataset;
  const key = url + theme + verdict;
  const setFailed = failed => {
    page.state.failedReport = failed;
    page.update();
  };
  const onload = ({target: frame}) => {
    const content = frame.contentDocument;
    if (!content?.getElementById('verdict')) return setFailed(key);
    content.documentElement.dataset.theme = theme;
    new ResizeObserver(() => frame.style.setProperty('height', content.body.scrollHeight + 'px')).observe(content.body);
  };
  if (page.state.failedReport === key) {
    return card({title: 'Report', controls: h('button', {id: 'retry', onclick: () => setFailed(null)}, 'Try again')},
      notice('warn', 'The report could not be loaded'));
  }
  const controls = h('a.button', {href: url, download: 'report.html', target: '_blank'}, 'Download');
  return card({title: 'Report', hint: 'It is updated as the regions send their measurements', controls},
    h('iframe.report', {key, title: 'The report of the drill', sandbox: 'allow-same-origin', src: url, onload}));
}
