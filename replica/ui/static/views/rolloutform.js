// Plans and starts a rollout. The agent checks it, as it does for the command line.

import {call} from '../connection.js';
import {cli, decodeJSON, encodeJSON, list, nameOf, rate, sentence} from '../format.js';
import {regionName} from '../health.js';
import {notice, table} from '../widgets.js';
import {Form} from './form.js';

const defaults = {steps: '5, 10, 25, 50, 100', interval: '2m', minRequests: '100', increase: '2', order: ''};
const demoDefaults = {service: 'shop/checkout', to: 'checkout-v2', steps: '25, 50, 100', interval: '10s', minRequests: '50'};

export function rolloutForm(page) {
  const {demo} = page.connection.session;
  const form = page.state.rollout ??= new Form(page, 'rollout', {...defaults, ...demo && demoDefaults});
  return form.draw(page, {
    title: 'Plan a rollout', hint: demo ? 'Planning changes nothing. Use the version checkout-bad to see a rollback.' : 'Planning changes nothing',
    fields: [
      form.service('Service', 'service', {required: true}),
      form.text('New version', 'to', {required: true, placeholder: 'a service in the same namespace'}),
      form.text('Steps, in percent', 'steps', {required: true, pattern: ' *\\d{1,3}( *, *\\d{1,3})* *',
        title: 'Ascending shares that end with 100. A single step is a blue-green switch.'}),
      form.duration('Shortest step', 'interval'),
      form.choice('Order', 'order', [['', 'All regions together'], ['by-region', 'Region by region']]),
      form.text('Requests per step and region', 'minRequests', {type: 'number', min: 1, max: 1e9, required: true}),
      form.text('Allowed rise in errors, in points', 'increase', {type: 'number', min: 0.01, max: 100, step: 0.01, required: true}),
      form.text('Reason', 'reason', {placeholder: 'for the audit log'}),
    ],
    makePlan: async () => {
      const request = requestOf(form.values);
      return {...decodeJSON((await call('plan-rollout', request)).plan), request};
    },
    showPlan: plan => showPlan(page, form, plan),
  });
}

function requestOf(v) {
  const [namespace, service] = v.service.split('/');
  const spec = {
    service, to: v.to.replace(namespace + '/', ''), steps: v.steps.split(',').map(Number), interval: v.interval, regionByRegion: Boolean(v.order),
    analysis: {minRequests: Number(v.minRequests), maxErrorIncreasePercent: Number(v.increase)},
  };
  return {namespace, spec: encodeJSON(spec), reason: v.reason};
}

function commandOf(v) {
  const increase = v.increase !== defaults.increase && v.increase;
  return cli`federator rollout start ${v.service} --to ${v.to} --steps ${v.steps.replaceAll(' ', '')} --interval ${v.interval}
    --min-requests ${v.minRequests} --max-error-increase-percent ${increase} --region-by-region=${Boolean(v.order)} --reason ${v.reason}`;
}

function showPlan(page, form, {rollout, unneeded, problems = [], warnings = [], regions = [], request}) {
  if (unneeded) return notice('info', 'Nothing would start', sentence(unneeded));
  const {service, to} = form.values;
  const steps = list((rollout.spec.steps ?? []).map(step => step + '%'));
  return [
    problems.length ? problems.map(problem => notice('bad', 'This rollout cannot start', sentence(problem)))
      : notice('good', 'This rollout can start', `${to} gets ${steps} of the traffic that ${nameOf(rollout.from)} serves now.`),
    warnings.map(warning => notice('warn', sentence(warning))),
    regions.length > 0 && table(['Clients in', '#Requests/s', 'Latency', 'Endpoints of the new version'], regions.map(r => [
      regionName(page, r.region), r.known ? rate(r.perSecond) : 'unknown', r.hasLatency ? 'measured' : 'not measured',
      `${r.healthy} of ${r.endpoints} healthy`,
    ])),
    form.startControls(page, {
      label: 'Start the rollout', blocked: problems.length > 0, commandLine: commandOf(form.values), question: `Roll ${service} out to ${to}?`,
      consequence: `The new version gets ${steps} of the real traffic. A step that fails is rolled back in every region.`,
      start: async () => {
        const {existing, unneeded} = decodeJSON((await call('start-rollout', request)).plan);
        if (!existing) throw new Error('nothing was started: ' + unneeded);
        return '/rollouts/' + encodeURIComponent(existing.id);
      },
    }),
  ];
}
