// Plans and starts a drill. The agent applies the safety rules, as it does for the command line.

import {call} from '../connection.js';
import {h} from '../dom.js';
import {cli, count, decodeJSON, encodeJSON, plural, sentence, shares} from '../format.js';
import {regionColour, regionName} from '../health.js';
import {checkbox, meter, note, notice, table} from '../widgets.js';
import {Form} from './form.js';

const kinds = [['evacuate', 'Evacuate: move traffic away'], ['isolate', 'Isolate: cut off the replicas'], ['fault', 'Fault: delay or fail requests']];

export function drillForm(page) {
  const times = page.connection.session.demo ? {ramp: '10s', hold: '15s', return: '10s'} : {ramp: '2m', hold: '5m', return: '1m'};
  const form = page.state.drill ??= new Form(page, 'drill', {kind: 'evacuate', region: page.regions.at(-1).name, ...times, objective: '5s', close: '', abort: '503', percent: '10'});
  const {kind} = form.values;
  return form.draw(page, {
    title: 'Plan a drill',
    hint: ['A drill needs a vote, and returns the traffic. In an emergency, ', h('a', {href: '/evacuations'}, 'evacuate'), '.'],
    fields: [
      form.choice('Kind', 'kind', kinds), form.choice('Region', 'region', page.regions.map(r => [r.name, r.name])),
      kind === 'evacuate' && form.text('Zone', 'zone', {placeholder: 'all zones'}),
      kind !== 'isolate' && form.service('Service', 'service', kind === 'fault' ? {required: true} : {placeholder: 'all services'}),
      kind === 'fault' && form.text('Fail with status', 'abort',
        {placeholder: 'no failures', pattern: '\\d{3}|[A-Za-z_]+', title: '503, or UNAVAILABLE'}),
      kind === 'fault' && form.duration('Delay by', 'delay', {placeholder: 'no delay'}),
      kind === 'fault' && form.text('Percent of requests', 'percent', {type: 'number', min: 0, max: 100, step: 'any', required: true}),
      kind !== 'isolate' && form.duration('Ramp', 'ramp'), form.duration('Hold', 'hold'), kind !== 'isolate' && form.duration('Return', 'return'),
      kind === 'evacuate' && form.duration('Objective', 'objective'),
      kind === 'evacuate' && form.choice('Kept connections', 'close', [['', 'As the policy says'], ['yes', 'Close them']]),
      form.text('Abort if this URL fails', 'alarm', {type: 'url', placeholder: 'no alarm'}), form.text('Reason', 'reason', {placeholder: 'for the audit log'}),
    ],
    makePlan: async () => {
      const spec = specOf(form.values);
      const response = await call('plan-drill', {spec: encodeJSON(spec)});
      const plan = decodeJSON(response.plan);
      const mistyped = plan.findings?.find(f => f.code === 'no-such-scope');
      if (mistyped) throw new Error(`${mistyped.subject}: ${mistyped.found}; ${mistyped.do}`);
      return {...plan, spec, unsafe: response.unsafe, forced: false};
    },
    showPlan: plan => showPlan(page, form, plan),
  });
}

// specOf leaves out the fields that the form hides for the kind.
function specOf(v) {
  const spec = {kind: v.kind, scope: {region: v.region}, shape: {hold: v.hold}, reason: v.reason};
  if (v.alarm) spec.alarms = [{name: 'alarm', url: v.alarm}];
  if (v.kind === 'isolate') return spec;
  Object.assign(spec.shape, {ramp: v.ramp, return: v.return});
  if (v.service) spec.scope.service = {namespace: v.service.split('/')[0], name: v.service.split('/')[1]};
  if (v.kind === 'evacuate') return {...spec, objective: v.objective, closeConnections: Boolean(v.close), scope: {...spec.scope, zone: v.zone}};
  const percentage = Number(v.percent);
  spec.fault = {};
  if (v.delay) spec.fault.delay = {fixedDelay: v.delay, percentage};
  if (v.abort) spec.fault.abort = /^\d+$/.test(v.abort) ? {httpStatus: Number(v.abort), percentage} : {grpcStatus: v.abort.toUpperCase(), percentage};
  return spec;
}

function commandOf({forced}, v) {
  const alarm = v.alarm && 'alarm=' + v.alarm;
  if (v.kind === 'isolate') {
    return cli`federator drill start --isolate ${v.region} --hold ${v.hold} --alarm-url ${alarm} --reason ${v.reason} --force=${forced}`;
  }
  if (v.kind === 'fault') {
    return cli`federator drill start --fault ${v.region} --service ${v.service} --abort ${v.abort} --delay ${v.delay} --percent ${v.percent}
      --ramp ${v.ramp} --hold ${v.hold} --return ${v.return} --alarm-url ${alarm} --reason ${v.reason} --force=${forced}`;
  }
  const scope = v.zone ? `${v.region}/${v.zone}` : v.region;
  return cli`federator drill start --evacuate ${scope} --service ${v.service} --ramp ${v.ramp} --hold ${v.hold} --return ${v.return}
    --objective ${v.objective} --close-connections=${Boolean(v.close)} --alarm-url ${alarm} --reason ${v.reason} --force=${forced}`;
}

function showPlan(page, form, plan) {
  const {spec, unsafe} = plan;
  const affected = `${count(plan.concerned)} of ${plural(plan.services, 'service')}`;
  const force = on => {
    plan.forced = on;
    page.update();
  };
  const [tone, title] = {
    safe: ['good', 'Passed: this drill is safe to start'],
    risky: ['warn', 'Unproven: this drill can start, but the remaining endpoints may be too few'],
  }[plan.verdict] ?? ['unknown', 'Unproven: this drill can start, but its effect is partly unknown'];
  return [
    unsafe.length ? notice('bad', 'Failed: this drill is unsafe', `It concerns ${affected}.`)
      : notice(tone, title, `It affects ${affected}. ${sentence(plan.fault ?? '')}`, ...(plan.unknown ?? []).map(text => `${sentence(text)}.`)),
    planDetails(page, plan, 'drill'),
    unsafe.length > 0 && checkbox('Start anyway and ignore the safety rules. This is recorded in the audit log.', 'force', plan.forced, force),
    form.startControls(page, {
      label: plan.forced ? 'Force the drill' : 'Start the drill', blocked: unsafe.length > 0 && !plan.forced, commandLine: commandOf(plan, form.values),
      question: `Start the drill in ${spec.scope.region}?`,
      consequence: `This acts on the real traffic of ${affected}, and holds for ${spec.shape.hold}. ` +
        (plan.forced ? 'The plan is unsafe, and the safety rules will not stop the drill.' : 'The regions vote first, and abort the drill if a safety rule is violated.'),
      start: async () => '/drills/' + encodeURIComponent((await call('start-drill', {spec: encodeJSON({...spec, forced: plan.forced})})).id),
    }),
  ];
}

// planDetails draws the plan of a drill or an evacuation.
export function planDetails(page, plan, kind) {
  const row = l => {
    const share = when => h('span.share', {class: regionColour(page, l.place)},
      meter(l[when] / 1e6), shares(plan.load, o => o[when] / 1e6)(l));
    const place = [regionName(page, l.place), l.drilled && h('span.soft', kind === 'drill' ? ' drilled' : ' evacuated')];
    return [place, share('before'), share('after'), l.before ? `× ${+(l.after / l.before).toFixed(2)}` : '–'];
  };
  return [
    (plan.findings ?? []).map(f => notice(f.severity === 'blocks' ? 'bad' : 'warn', `${f.subject}: ${f.found}`, sentence(f.do))),
    (plan.outsideMoves ?? []).map(m => note(`The outside traffic of ${m.service} will move. Its provider needs up to ${m.providerDelay}.`)),
    plan.load && table(['Region', 'Traffic now', `During the ${kind}`, '#Load'], plan.load.map(row)),
    note('Assumptions: ', plan.assumptions.join('; '), '.'),
  ];
}
