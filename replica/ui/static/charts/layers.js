// Places a directed graph in columns, so that calls go from left to right.

// layOut returns the columns, and the stops of each edge. An edge that skips a column gets a
// waypoint there, so that it does not run through a node. An edge that closes a cycle is marked
// as backward, and its stops are in reverse.
export function layOut(edges) {
  const nodes = new Map(edges.flatMap(e => [e.from, e.to]).sort().map(name => [name, {name, column: 0, before: []}]));
  const backward = new Set();
  const order = topologicalOrder(nodes, edges, backward);
  const ends = edge => (backward.has(edge) ? [edge.to, edge.from] : [edge.from, edge.to]).map(name => nodes.get(name));
  for (const node of order) {
    for (const [from, to] of edges.map(ends)) {
      if (from === node && to !== node) to.column = Math.max(to.column, node.column + 1);
    }
  }
  const columns = [];
  const place = stop => (columns[stop.column] ??= []).push(stop);
  nodes.forEach(place);
  const paths = edges.filter(e => e.from !== e.to).map(edge => {
    const [from, to] = ends(edge);
    const stops = [from];
    for (let column = from.column + 1; column < to.column; column++) {
      stops.push({column, before: [stops.at(-1)]});
      place(stops.at(-1));
    }
    to.before.push(stops.at(-1));
    return {edge, stops: [...stops, to], backward: backward.has(edge)};
  });
  for (const column of columns) {
    const pull = stop => stop.before.reduce((total, s) => total + s.row, 0) / (stop.before.length || 1);
    column.sort((a, b) => pull(a) - pull(b)).forEach((stop, i) => stop.row = i - (column.length - 1) / 2);
  }
  return {columns, paths};
}

// topologicalOrder returns the nodes, callers first, and adds the edges that close a cycle to backward.
function topologicalOrder(nodes, edges, backward) {
  const [order, open, done] = [[], new Set(), new Set()];
  const visit = name => {
    if (done.has(name)) return;
    open.add(name);
    for (const edge of edges.filter(e => e.from === name)) {
      if (open.has(edge.to)) backward.add(edge);
      else visit(edge.to);
    }
    open.delete(name);
    done.add(name);
    order.unshift(nodes.get(name));
  };
  nodes.forEach(node => visit(node.name));
  return order;
}
