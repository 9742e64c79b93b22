// Draws where each region's traffic goes, as ribbons whose width is the share. A flow without a rate is only a resolution.

import {h, sized} from '../dom.js';
import {percent, rate, shorten, sum} from '../format.js';
import {regionColour, regionState} from '../health.js';
import {icon} from '../icons.js';
import {describeFlow, flowMatrix, isLarge} from './matrix.js';

const BAR = 10;
const TOP = 30;

// flowChart draws a matrix instead if there are too many regions for ribbons. targets are the columns of that matrix.
export function flowChart(page, flows, {height = 200, targets = page.regions} = {}) {
  return isLarge(page) ? flowMatrix(page, flows, targets) : sized(width => draw(page, flows, width, height));
}

// stack places one bar for each amount. Every bar gets enough room for its label.
function stack(amounts, unit, room, gap) {
  let y = TOP + (room ? 0 : gap - 8);
  const bars = amounts.map(amount => {
    const height = amount * unit;
    const slot = Math.max(height, room);
    const bar = {y: y + (slot - height) / 2, height, used: 0};
    y += slot + gap;
    return bar;
  });
  return {bars, bottom: y - gap};
}

function draw(page, flows, width, height) {
  const names = page.regions.map(r => r.name);
  const wide = width > 520; // otherwise the labels are above the bars
  const margin = wide ? Math.min(190, Math.max(138, 26 + 8.2 * Math.max(...names.map(n => n.length)))) : 0;
  const [unit, room, gap] = [Math.max(20, height / Math.max(3, names.length)), wide ? 48 : 0, wide ? 14 : 62];
  const received = names.map(name => sum(flows.filter(f => f.to === name), f => f.share));
  const [left, right] = [stack(names.map(() => 1), unit, room, gap), stack(received, unit, room, gap)];
  const [x0, x1] = [margin + BAR, width - margin - BAR];
  const ribbons = flows.filter(f => names.includes(f.from) && names.includes(f.to)).map(flow => {
    const thickness = flow.share * unit;
    const [from, to] = [left.bars[names.indexOf(flow.from)], right.bars[names.indexOf(flow.to)]];
    const [y0, y1] = [from.y + from.used, to.y + to.used];
    from.used += thickness;
    to.used += thickness;
    return {...flow, x0, x1, y0, y1, thickness};
  });
  const total = sum(received, n => n) || 1;
  const measured = flows.some(f => f.rate);
  const states = names.map(name => `${name}: ${regionState(page, name)[1]}`);
  const summary = [...states, ...flows.map(describeFlow)].join('. ');
  return h('svg.chart.flows', {viewBox: `0 0 ${width} ${Math.max(left.bottom, right.bottom) + 6}`, role: 'img', 'aria-label': summary},
    h('text.axis-title', {x: wide ? x0 : 0, y: 12, 'text-anchor': wide ? 'end' : 'start'}, 'Clients in'),
    h('text.axis-title', {x: wide ? x1 : width, y: 12, 'text-anchor': wide ? 'start' : 'end'}, 'Endpoints in'),
    h('g', ribbons.map(r => ribbon(page, r))),
    h('g', ribbons.filter(r => r.thickness >= 9).map(r => h('text.share', {x: x0 + 6, y: r.y0 + r.thickness / 2 + 4}, percent(r.share)))),
    page.regions.map((region, i) => {
      const local = flows.find(f => f.from === region.name && f.to === region.name)?.share ?? 0;
      const sent = sum(flows.filter(f => f.from === region.name), f => f.rate ?? 0);
      const served = sum(flows.filter(f => f.to === region.name), f => f.rate ?? 0);
      const amount = measured ? `${rate(served)}/s measured` : `${percent(received[i] / total)} of all`;
      const [tone, word] = regionState(page, region.name);
      const mark = tone !== 'good' && {tone, word, dead: region.reach === 'out'};
      return h('g', {class: regionColour(page, region.name), 'data-region': region.name},
        node(left.bars[i], margin, wide ? -1 : 0, region.name, `${percent(local)} local · ${sent ? rate(sent) + '/s' : 'resolved'}`, mark),
        node(right.bars[i], x1, wide ? 1 : 0, region.name, amount, mark));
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

// node draws a bar with its label to the left (side -1), to the right (1) or above (0). The label of a region that is
// not healthy has a third line, with the mark.
function node(bar, x, side, name, detail, mark) {
  const atEnd = side < 0 || (side === 0 && x > 0);
  const textX = side === 0 ? (x > 0 ? x + BAR : 0) : x + (side < 0 ? -10 : BAR + 10);
  const extra = mark ? 16 : 0;
  const y = side === 0 ? bar.y - 23 - extra : bar.y + bar.height / 2 - 3 - extra / 2;
  const anchor = atEnd ? 'end' : 'start';
  return h('g', h('title', name),
    h('rect.bar', {x, y: bar.y, width: BAR, height: Math.max(bar.height, 2), rx: 2, class: mark?.dead && 'bad'}),
    h('text.name', {x: textX, y, 'text-anchor': anchor}, shorten(name, 20)),
    h('text.detail', {x: textX, y: y + 16 + extra, 'text-anchor': anchor}, detail),
    mark && h('g.mark', {class: mark.tone},
      icon(mark.tone, {x: atEnd ? textX - 14 : textX, y: y + 4.5, width: 14, height: 14}),
      h('text.detail', {x: textX + (atEnd ? -18 : 18), y: y + 16, 'text-anchor': anchor, class: mark.tone}, mark.word)));
}
