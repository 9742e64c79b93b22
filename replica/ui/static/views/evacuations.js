// The active evacuations with their remaining callers, and the form that starts one.

import {call} from '../connection.js';
import {h} from '../dom.js';
import {cli, count, decodeJSON, plural, rate, seconds, sentence, span} from '../format.js';
import {ago, card, changeButton, empty, facts, failure, heading, loaded, note, notice, readOnlyNote} from '../widgets.js';
import {planDetails} from './drillform.js';
import {Form, saveDraft} from './form.js';

export default {
  topics: () => ({evacuations: {}}),
  render: page => [
    heading('Evacuations', 'Move the real traffic away from a region, a zone, a cluster or one service there. This needs no vote',
      !page.query.plan && evacuateButton(page, 'Evacuate…', {}, 'primary')),
    page.query.plan && evacuationForm(page),
    failure(page.state),
    loaded(page.topics.evacuations, ({list, vacated}) => {
      const all = [...list.evacuations, ...list.scopedEvacuations];
      if (all.length === 0) return h('section.card', empty('Nothing is evacuated'));
      return all.map((e, i) => evacuationCard(page, e, vacated[i], list.unmeasuredRegions));
    }),
  ],
};

// evacuateButton opens the form with only these values, so that nothing of an earlier evacuation is started by mistake.
export function evacuateButton(page, label, values, className) {
  const onclick = () => {
    saveDraft('evacuation', values);
    page.state.form = null;
    page.go('/evacuations?plan=evacuation');
    document.querySelector('form select').focus();
  };
  return h('button.evacuate', {class: className, onclick}, label);
}

const scopeOf = ({region, scope}) => ({region, zone: scope?.zone, cluster: scope?.cluster, service: scope?.service});
const localityOf = ({region, zone}) => zone ? `${region}/${zone}` : region;

function placeOf(scope) {
  const place = scope.cluster ? `cluster ${scope.cluster} in ${localityOf(scope)}` : localityOf(scope);
  return scope.service ? `${scope.service} in ${place}` : place;
}

// The agent words its advice for the command line. The page has a button instead, except for an Evacuation in Kubernetes.
function inPageWords(advice, hasButton) {
  return advice
    .replace('pass --close-connections, or ', hasButton ? 'choose "Change or extend…" and close them there, or ' : '')
    .replace('pass --close-all-after with', 'run federator evacuate with --close-all-after and');
}

export function evacuated(e) {
  const part = e.scope?.movedPercent < 100 ? `${Math.round(e.scope.movedPercent)}% of ` : '';
  return `${part}${placeOf(scopeOf(e))} is evacuated for another ${span(seconds(e.remaining))}`;
}

const startedBy = e => `${e.meta.actor} started it${e.reason ? `, with the reason "${e.reason}"` : ''}.`;
const regionWarnings = regions => regions.map(region => notice('warn', `Clients may not follow the evacuation in ${region}`));

function evacuationCard(page, e, isVacated, unmeasuredRegions) {
  const scope = scopeOf(e);
  const place = placeOf(scope);
  const object = e.scope?.kubernetesObject;
  const measured = amount => amount === undefined ? 'unknown' : (e.unmeasured.length > 0 ? 'at least ' : '') + rate(amount);
  const ask = [`End the evacuation of ${place}?`, `The traffic returns at once. ${startedBy(e)}`, 'End the evacuation'];
  const values = {
    ...scope, duration: Math.ceil(seconds(e.remaining) / 60) + 'm', reason: e.reason, percent: String(e.scope?.percent ?? 100),
    force: e.forced ? 'yes' : '', close: e.closeConnections ? 'yes' : '',
  };
  return card({title: evacuated(e), key: place + object, class: 'evacuation'},
    h('div.stack',
      h('div', {role: 'status'}, judgement(page, e, place, isVacated)),
      e.ignored && notice('bad', 'Some services stay', `The evacuation is ignored ${e.ignored}.`),
      regionWarnings(e.notFollowedBy),
      e.stillCalling.length > 0 && h('ul.list', e.stillCalling.map(text => h('li', text))),
      [...e.advice.map(text => inPageWords(text, !object)), ...e.unmeasured].map(text => note(sentence(text) + '.')),
      unmeasuredRegions.length > 0 &&
        note(`Some traffic from ${unmeasuredRegions.join(', ')} may not be counted: a replica there is silent, or has just started.`)),
    facts([
      ['Requests per second', measured(e.requestsPerSecond)], ['Open connections', measured(e.open)], ['Started', ago(e.started, page.now)],
      ['By', object ? `Evacuation ${object} in Kubernetes` : e.meta.actor], ['Reason', e.reason], ['Safety rules', e.forced && 'Ignored'],
    ]),
    !object && h('div.toolbar.start.pager',
      evacuateButton(page, 'Change or extend…', values),
      changeButton(page, 'End the evacuation', {class: 'danger', ask}, () => call('stop-evacuation', {scope})),
      readOnlyNote(page)));
}

// judgement only puts the server's judgement into words. Data that may be out of date cannot say that anything is safe.
function judgement(page, e, place, isVacated) {
  const isCurrent = !page.overview.stale && !page.connection.problem && !page.connection.resuming;
  if (isVacated && isCurrent) {
    return notice('good', 'It is safe to begin the work', `Nothing calls ${place} any more. Finish or extend before the evacuation ends.`);
  }
  if (e.scope?.phase === 'return') return notice('warn', 'Do not begin the work: the traffic is returning');
  const isCalled = e.stillCalling.length > 0 || e.requestsPerSecond > 0 || e.open > 0;
  if (isCalled) return notice('warn', 'Do not begin the work: some callers have not moved');
  return notice('unknown', `It is not known to be safe: ${place} may still be in use`);
}

function evacuationForm(page) {
  const defaults = {region: '', duration: '1h', percent: '100', ramp: '', close: '', force: ''};
  const form = page.state.form ??= new Form(page, 'evacuation', defaults);
  return form.draw(page, {
    title: 'Evacuate', hint: 'Showing the plan changes nothing',
    fields: [
      form.choice('Region', 'region', [['', 'Choose a region'], ...page.regions.map(r => [r.name, r.name])], {required: true}),
      form.duration('For how long', 'duration'),
      form.text('Reason', 'reason', {placeholder: 'for the audit log'}),
      form.text('Zone', 'zone', {placeholder: 'all zones'}),
      form.text('Cluster', 'cluster', {placeholder: 'all clusters'}),
      form.service('Service', 'service', {placeholder: 'all services'}),
      form.text('Percent of the traffic', 'percent', {type: 'number', min: 1, max: 100, required: true}),
      form.duration('Ramp', 'ramp', {placeholder: 'at once'}),
      form.choice('Kept connections', 'close', [['', 'As the policy says'], ['yes', 'Close them between two calls']]),
      form.choice('Safety rules of policies', 'force', [['', 'Obey them'], ['yes', 'Ignore them']]),
    ],
    makePlan: () => makePlan(page, form.values),
    showPlan: plan => showPlan(page, form, plan),
  });
}

// makePlan resolves without a plan if the agent does not send one in time, because that must not block an evacuation.
async function makePlan(page, v) {
  const duration = text => seconds(text).toFixed(3) + 's';
  const request = {
    scope: {region: v.region, zone: v.zone, cluster: v.cluster, service: v.service},
    percent: Number(v.percent), duration: duration(v.duration), ramp: duration(v.ramp),
    reason: v.reason, force: Boolean(v.force), closeConnections: Boolean(v.close),
  };
  const {plan, notFollowedBy = []} = await call('plan-evacuation', {...request, hurry: true}).catch(error => {
    if (error.cause !== 'lost') throw error;
    return {};
  });
  const weakened = page.overview.mayOperate && (await call('find-weakened', request)).evacuation;
  return {request, notFollowedBy, weakened, plan: plan && decodeJSON(plan)};
}

function showPlan(page, form, {request, notFollowedBy, weakened, plan}) {
  const v = form.values;
  const place = placeOf(request.scope);
  const weakening = weakened && `This weakens or shortens another evacuation. ${startedBy(weakened)}`;
  const severe = (plan?.findings ?? []).filter(f => f.severity === 'blocks').map(f => `Warning for ${f.subject}: ${f.found}.`);
  const effect = `${v.percent}% of the real traffic leaves ${place}, and returns after ${span(seconds(v.duration))}.`;
  return [
    plan ? notice('info', `This concerns ${count(plan.concerned)} of ${plural(plan.services, 'service')}`, effect)
      : notice('unknown', 'The agent made no plan in time, so the effect is unknown', effect),
    weakening && notice('warn', weakening),
    regionWarnings(notFollowedBy),
    plan && planDetails(page, plan, 'evacuation'),
    (plan?.unknown ?? []).map(text => note(sentence(text) + '.')),
    form.startControls(page, {
      label: severe.length > 0 ? 'Evacuate anyway' : 'Evacuate', question: `Evacuate ${place}?`,
      consequence: [effect, weakening, ...severe.slice(0, 5), request.force && 'The safety rules are ignored.'].filter(Boolean).join(' '),
      commandLine: cli`federator evacuate ${localityOf(v)} --cluster ${v.cluster} --service ${v.service} --for ${v.duration}
        --percent ${request.percent < 100 && v.percent} --ramp ${v.ramp} --close-connections=${request.closeConnections}
        --reason ${v.reason} --force=${request.force}`,
      start: async () => {
        await call('start-evacuation', request);
        return '/evacuations';
      },
    }),
  ];
}
