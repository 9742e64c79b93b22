// Views describe their elements with h(), and render() changes the document to match. Elements are
// reused, so focus, selection and scrolling survive an update. Strings always become text nodes.

const SVG = 'http://www.w3.org/2000/svg';
const described = new WeakMap(); // the properties that an element was last given
let measured = [];

// h describes an element. The tag may carry classes, as in "p.note". A child that is null, false or
// undefined keeps its place, so that the children after it are not created again when it appears.
export function h(tag, ...children) {
  const first = children[0];
  const props = first?.constructor === Object && !first.isElement ? {...children.shift()} : {};
  const [name, ...classes] = tag.split('.');
  props.class = [...classes, props.class].filter(Boolean).join(' ') || null;
  return {isElement: true, name, props, children: children.flat(Infinity)};
}

// sized describes a box whose content depends on its width. draw gets that width in units of 1/16 rem.
export function sized(draw) {
  return h('div.sized', {draw});
}

export function render(root, children) {
  patchChildren(root, children);
  const unit = parseFloat(getComputedStyle(document.documentElement).fontSize) / 16;
  const boxes = measured.map(([element, draw]) => [element, draw, element.clientWidth / unit]);
  measured = [];
  for (const [element, draw, width] of boxes) patchChildren(element, [draw(Math.max(width, 200))]);
}

function patchChildren(parent, children) {
  children.forEach((child, i) => {
    const old = parent.childNodes[i];
    const node = fits(old, child) ? old : create(parent, child);
    if (!old) parent.append(node);
    else if (node !== old) old.replaceWith(node);
    if (child?.isElement) return patchElement(node, child);
    const text = child === false ? '' : String(child ?? '');
    if (node.data !== text) node.data = text;
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

function fits(node, child) {
  if (!child?.isElement) return node?.nodeType === Node.TEXT_NODE;
  return node?.localName === child.name && described.get(node)?.key === child.props.key;
}

function create(parent, child) {
  if (!child?.isElement) return document.createTextNode('');
  const inSVG = child.name === 'svg' || parent.namespaceURI === SVG;
  return inSVG ? document.createElementNS(SVG, child.name) : document.createElement(child.name);
}

function patchElement(element, {props, children}) {
  const before = described.get(element) ?? {};
  described.set(element, props);
  if (props.draw) measured.push([element, props.draw]);
  else patchChildren(element, children);
  for (const name of new Set([...Object.keys(before), ...Object.keys(props)])) {
    const value = props[name];
    if (name === 'key' || name === 'draw') continue;
    if (name.startsWith('on')) element[name] = value ?? null;
    else if (name === 'value' || name === 'checked') element[name] !== value && (element[name] = value ?? '');
    else if (value === before[name]) continue;
    else if (name.startsWith('--')) element.style.setProperty(name, value ?? '');
    else if (value == null || value === false) element.removeAttribute(name);
    else element.setAttribute(name, value === true ? '' : value);
  }
}
