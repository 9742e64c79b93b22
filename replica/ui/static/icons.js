// Icons on a grid of 20 by 20. Each status has a shape of its own, so colour is never the only signal.

import {h} from './dom.js';

const circle = 'M10 2.5a7.5 7.5 0 1 0 0 15a7.5 7.5 0 0 0 0-15z';

const paths = {
  good: circle + 'M6.8 10.3l2.2 2.2l4.2-4.7',
  warn: 'M10 3l8 13.5H2zM10 8.2v3.6M10 14.1v.1',
  bad: 'M7 2.5h6L17.5 7v6L13 17.5H7L2.5 13V7zM7.5 7.5l5 5M12.5 7.5l-5 5',
  busy: circle + 'M10 6v4.3l2.8 1.7',
  idle: circle + 'M7 10h6',
  unknown: circle + 'M7.8 8.2a2.2 2.2 0 1 1 3.3 1.9c-.7.4-1.1.8-1.1 1.5M10 14v.1',
  info: circle + 'M10 9.3v4.2M10 6.5v.1',
  refused: circle + 'M4.7 4.7l10.6 10.6',
  overview: 'M2.5 4.5c7.5 0 7.5 11 15 11M2.5 15.5c7.5 0 7.5-11 15-11',
  services: 'M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h.1M6 14h.1',
  graph: 'M2 8h4.5v4H2zM13.5 3H18v4h-4.5zM13.5 13H18v4h-4.5zM6.5 10c4 0 3-5 7-5M6.5 10c4 0 3 5 7 5',
  operations: circle + 'M8.3 7l4.7 3l-4.7 3z',
  evacuations: 'M9 3H3v14h6M7.5 10H17M13.5 6.5L17 10l-3.5 3.5',
  whatif: 'M4 17v-6M10 17V3M16 17V9M2 6.5h4.5M13.5 6.5H18',
  identity: 'M10 2.5l6.5 2.3v5c0 3.8-2.7 6.5-6.5 7.7c-3.8-1.2-6.5-3.9-6.5-7.7v-5zM7.3 10l2 2l3.5-4',
  problems: 'M2 10.5h3.5L8 4l4 12l2.5-5.5H18',
  ingress: 'M11 3h6v14h-6M2.5 10H12M8.5 6.5L12 10l-3.5 3.5',
  coverage: 'M2.5 5h9v10h-9zM14 8h3.5v7H14zM11.5 11.5H14',
  external: 'M8.5 4H3v13h13v-5.5M12 3h5v5M17 3l-8 8',
  maintenance: 'M8.3 3h3.4L16 17H4zM2 17h16M6.9 7.8h6.2M5.5 12.4h9',
  audit: 'M4 2.5h12v15H4zM7 6.5h6M7 10h6M7 13.5h3.5',
  unlocked: 'M2.5 9h11v8h-11zM11 9V5.5a3 3 0 0 1 6 0V7',
  lock: 'M4.5 9h11v8h-11zM7 9V6.5a3 3 0 0 1 6 0V9',
  globe: circle + 'M2.5 10h15M10 2.5c-4 4-4 11 0 15c4-4 4-11 0-15',
  theme: circle + 'M10 2.5v15M10 6l5.2-1M10 10l7.2-1.5M10 14l7-1.5',
  copy: 'M7 7h10v10H7zM13 7V3H3v10h4',
};

export function icon(name, props = {}) {
  return h('svg.icon', {viewBox: '0 0 20 20', 'aria-hidden': 'true', ...props}, h('path', {d: paths[name]}));
}
