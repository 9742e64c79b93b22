// Draws where each region's traffic goes, as ribbons whose width is the share. A flow without a rate is only a resolution.

import {h, sized} from '../dom.js';
import {rate, shares, shorten, sum} from '../format.js';
import {regionColour, regionState} from '../health.js';
import {icon} from '../icons.js';
import {describeFlow, flowMatrix, isLarge} from './matrix.js';

const BAR = 10;
const TOP = 30;
const LABEL_HEIGHT = 48;
const GAP = 14;
const MIN_RIBBON = 110;

// flowChart draws a matrix instead if ribbons do not fit: for many regions, or on a phone. targets are its columns.
export function flowChart(page, unlabelled, {height = 200, targets = page.regions} = {}) {
  const flows = [...Map.groupBy(unlabelled, f => f.from).values()].flatMap(ofRegion => {
    const shareOf = shares(ofRegion, f => f.share);
    return ofRegion.map(f => ({...f, text: shareOf(f)}));
  });
  const margin = Math.min(190, Math.max(138, 26 + 8.2 * Math.max(...page.regions.map(r => r.name.length))));
  return sized(width => isLarge(page) || width < 2 * margin + MIN_RIBBON
    ? flowMatrix(page, flows, targets, width) : draw(page, flows, width, height, margin));
}

// stack places one bar for each amount. Every bar gets enough room for its label.
function stack(amounts, unit) {
  let y = TOP;
  const bars = amounts.map(amount => {
    const height = amount * unit;
    const slot = Math.max(height, LABEL_HEIGHT);
    const bar = {y: y + (slot - height) / 2, height, used: 0};
    y += slot + GAP;
    return bar;
  });
  return {bars, bottom: y - GAP};
}

function draw(page, flows, width, height, margin) {
  const names = page.regions.map(r => r.name);
  const unit = Math.max(20, height / Math.max(3, names.length));
  const received = names.map(name => sum(flows.filter(f => f.to === name), f => f.share));
  const [left, right] = [stack(names.map(() => 1), unit), stack(received, unit)];
  const [x0, x1] = [margin + BAR, width - margin - BAR];
  const ribbons = flows.filter(f => names.includes(f.from) && names.includes(f.to)).map(flow => {
    const thickness = flow.share * unit;
    const [from, to] = [left.bars[names.indexOf(flow.from)], right.bars[names.indexOf(flow.to)]];
    const [y0, y1] = [from.y + from.used, to.y + to.used];
    from.used += thickness;
    to.used += thickness;
    return {...flow, x0, x1, y0, y1, thickness};
  });
  const shareOfAll = shares([...names.keys()], i => received[i] / (sum(received, n => n) || 1));
  const measured = flows.some(f => f.rate);
  const states = names.map(name => `${name}: ${regionState(page, name)[1]}`);
  const summary = [...states, ...flows.map(describeFlow)].join('. ');
  return h('svg.chart.flows', {viewBox: `0 0 ${width} ${Math.max(left.bottom, right.bottom) + 6}`, role: 'img', 'aria-label': summary},
    h('text.axis-title', {x: x0, y: 12, 'text-anchor': 'end'}, 'Clients in'),
    h('text.axis-title', {x: x1, y: 12}, 'Endpoints in'),
    h('g', ribbons.map(r => ribbon(page, r))),
    h('g', ribbons.filter(r => r.thickness >= 9).map(r => h('text.share', {x: x0 + 6, y: r.y0 + r.thickness / 2 + 4}, r.text))),
    page.regions.map((region, i) => {
      const local = flows.find(f => f.from === region.name && f.to === region.name)?.text ?? '0%';
      const sent = sum(flows.filter(f => f.from === region.name), f => f.rate ?? 0);
      const served = sum(flows.filter(f => f.to === region.name), f => f.rate ?? 0);
      const amount = measured ? `${rate(served)}/s measured` : `${shareOfAll(i)} of all`;
      const [tone, word] = regionState(page, region.name);
      const mark = tone !== 'good' && {tone, word, dead: region.reach === 'out'};
      return h('g', {class: regionColour(page, region.name), 'data-region': region.name},
        node(left.bars[i], margin, true, region.name, `${local} local · ${sent ? rate(sent) + '/s' : 'resolved'}`, mark),
        node(right.bars[i], x1, false, region.name, amount, mark));
    }));
}

function ribbon(page, flow) {
  const {from, to, x0, x1, y0, y1, thickness} = flow;
  const straight = 36; // room for the label
  const [mid, t] = [(x0 + straight + x1) / 2, Math.max(thickness, 1)];
  const d = `M${x0},${y0}h${straight}C${mid},${y0} ${mid},${y1} ${x1},${y1}v${t}C${mid},${y1 + t} ${mid},${y0 + t} ${x0 + straight},${y0 + t}H${x0}z`;
  const dead = page.regions.some(r => r.reach === 'out' && [from, to].includes(r.name));
  const classes = [regionColour(page, from), from !== to && 'remote', flow.rate ? 'measured' : 'resolved', dead && 'dead'];
  return h('path.ribbon', {key: `${from} ${to}`, d, class: classes.filter(Boolean).join(' '), 'data-from': from, 'data-to': to},
    h('title', describeFlow(flow)));
}

// node draws a bar with its label to the left (atEnd) or right. The label of a region that is not healthy has a third line.
function node(bar, x, atEnd, name, detail, mark) {
  const textX = x + (atEnd ? -10 : BAR + 10);
  const extra = mark ? 16 : 0;
  const y = bar.y + bar.height / 2 - 3 - extra / 2;
  const anchor = atEnd ? 'end' : 'start';
  return h('g', h('title', name),
    h('rect.bar', {x, y: bar.y, width: BAR, height: Math.max(bar.height, 2), rx: 2, class: mark?.dead && 'bad'}),
    h('text.name', {x: textX, y, 'text-anchor': anchor}, shorten(name, 20)),
    h('text.detail', {x: textX, y: y + 16 + extra, 'text-anchor': anchor}, detail),
    mark && h('g.mark', {class: mark.tone},
      icon(mark.tone, {x: atEnd ? textX - 14 : textX, y: y + 4.5, width: 14, height: 14}),
      h('text.detail', {x: textX + (atEnd ? -18 : 18), y: y + 16, 'text-anchor': anchor, class: mark.tone}, mark.word)));
}
