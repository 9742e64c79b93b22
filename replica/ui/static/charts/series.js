// Draws values over time.

import {h, sized} from '../dom.js';
import {clock} from '../format.js';

const [LEFT, TOP, HEIGHT] = [48, 8, 104];

// roundUp returns the next of 1, 2, 4, 6, 8, 10, 20 and so on, whose half is a round number too.
function roundUp(value) {
  const magnitude = 10 ** Math.floor(Math.log10(value));
  return magnitude * [1, 2, 4, 6, 8, 10].find(step => step * magnitude >= value);
}

// seriesChart takes lines of {name, points}, whose points are {time, value}, the oldest first. A value that is no number
// was not measured, and leaves a gap. The axis reaches at least floor.
export function seriesChart(title, lines, {format, floor, tone = 'busy', id}) {
  const highest = Math.max(0, ...lines.flatMap(line => line.points.map(p => p.value)).filter(Number.isFinite));
  const top = roundUp(Math.max(floor, highest));
  const {points} = lines[0];
  const text = value => Number.isFinite(value) ? format(value) : '–';
  const valuesAt = i => lines.map(line => [line.name, text(line.points.at(i).value)].filter(Boolean).join(' ')).join(', ');
  const style = n => 'dash-' + (lines.length - 1 - n);
  const caption = h('figcaption', title, lines.length === 1 ? h('strong', valuesAt(-1)) : h('span.row', lines.map((line, n) =>
    h('span.unbroken', h('svg.sample', {'aria-hidden': 'true'}, h('path.line', {class: style(n), d: 'M0,5h18'})), `${line.name} `,
      h('b', text(line.points.at(-1).value))))));
  return h('figure.series', {class: tone, id}, caption, sized(width => {
    const step = (width - LEFT - 4) / Math.max(1, points.length - 1);
    const x = i => LEFT + i * step;
    const y = value => TOP + HEIGHT * (1 - value / top);
    const summary = `${title}: now ${valuesAt(-1)}, at most ${format(highest)}`;
    return h('svg.chart', {viewBox: `0 0 ${width} ${TOP + HEIGHT + 22}`, role: 'img', 'aria-label': summary},
      [0, top / 2, top].map(value => h('g',
        h('line.grid', {x1: LEFT, x2: width, y1: y(value), y2: y(value)}),
        h('text.detail', {x: LEFT - 7, y: y(value) + 4, 'text-anchor': 'end'}, format(value)))),
      lines.map((line, n) => {
        const last = line.points.at(-1).value;
        return h('g',
          h('path.line', {class: style(n), d: pathOf(line.points, x, y)}),
          Number.isFinite(last) && h('circle', {cx: x(points.length - 1), cy: y(last), r: 3}));
      }),
      h('text.detail', {x: LEFT, y: TOP + HEIGHT + 18}, clock(points[0].time)),
      h('text.detail', {x: width, y: TOP + HEIGHT + 18, 'text-anchor': 'end'}, clock(points.at(-1).time)),
      points.map((p, i) => h('rect.hover',
        {x: Math.max(LEFT, x(i) - step / 2), y: TOP, width: i % (points.length - 1) ? step : step / 2, height: HEIGHT},
        h('title', `${clock(p.time)}: ${valuesAt(i)}`))));
  }));
}

function pathOf(points, x, y) {
  return points.map(({value}, i) => {
    if (!Number.isFinite(value)) return '';
    return Number.isFinite(points[i - 1]?.value) ? `L${x(i)},${y(value)}` : `M${x(i)},${y(value)}h0.1`;
  }).join('');
}
