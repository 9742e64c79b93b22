// Draws a value over time.

import {h, sized} from '../dom.js';
import {clock} from '../format.js';

const [LEFT, TOP, HEIGHT] = [42, 8, 104];

// roundUp returns the next of 1, 2, 4, 6, 8, 10, 20 and so on, whose half is a round number too.
function roundUp(value) {
  const magnitude = 10 ** Math.floor(Math.log10(value));
  return magnitude * [1, 2, 4, 6, 8, 10].find(step => step * magnitude >= value);
}

// seriesChart takes points of {time, value}, the oldest first. The axis reaches at least floor.
export function seriesChart(title, points, {format, floor, tone}) {
  const top = roundUp(Math.max(floor, ...points.map(p => p.value)));
  const last = points.at(-1);
  return h('figure.series', {class: tone}, h('figcaption', title, h('strong', format(last.value))), sized(width => {
    const step = (width - LEFT - 4) / Math.max(1, points.length - 1);
    const [x, y] = [i => LEFT + i * step, value => TOP + HEIGHT * (1 - value / top)];
    const line = points.map((p, i) => `${i ? 'L' : 'M'}${x(i)},${y(p.value)}`).join('');
    const summary = `${title}: now ${format(last.value)}, at most ${format(Math.max(...points.map(p => p.value)))}`;
    return h('svg.chart', {viewBox: `0 0 ${width} ${TOP + HEIGHT + 22}`, role: 'img', 'aria-label': summary},
      [0, top / 2, top].map(value => h('g',
        h('line.grid', {x1: LEFT, x2: width, y1: y(value), y2: y(value)}),
        h('text.detail', {x: LEFT - 7, y: y(value) + 4, 'text-anchor': 'end'}, format(value)))),
      h('path.area', {d: `${line}V${y(0)}H${LEFT}z`}), h('path.line', {d: line}),
      h('circle', {cx: x(points.length - 1), cy: y(last.value), r: 3}),
      h('text.detail', {x: LEFT, y: TOP + HEIGHT + 18}, clock(points[0].time)),
      h('text.detail', {x: width, y: TOP + HEIGHT + 18, 'text-anchor': 'end'}, clock(last.time)),
      points.map((p, i) => h('rect.hover', {x: x(i) - step / 2, y: TOP, width: step, height: HEIGHT}, h('title', `${clock(p.time)}: ${format(p.value)}`))));
  }));
}
