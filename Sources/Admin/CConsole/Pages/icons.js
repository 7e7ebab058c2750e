// SVG elements, and the console's icons: strokes on a grid of 20 by 20.

export function svg(name, attributes, ...children) {
    const element = document.createElementNS('http://www.w3.org/2000/svg', name);
    for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
    element.append(...children.flat(2).filter(Boolean));
    return element;
}

const circle = (x, y, radius) => `M${x - radius} ${y}a${radius} ${radius} 0 1 0 ${2 * radius} 0`
    + `a${radius} ${radius} 0 1 0 ${-2 * radius} 0`;
const ring = circle(10, 10, 7.5);

const strokes = {
    overview: 'M3 3v14h14M6.5 12.5l3-4.5 3 2.5L17 5',
    topics: 'M10 3l7.5 3.5L10 10 2.5 6.5zM2.5 10l7.5 3.5 7.5-3.5M2.5 13.5L10 17l7.5-3.5',
    groups: `${circle(4.5, 10, 2)}${circle(15, 4.5, 2)}${circle(15, 15.5, 2)}M6.5 9L13 5.5M6.5 11l6.5 3.5`,
    queues: 'M3 5v10M6.5 5v10M10 5v10M13 10h4.5M15 7.5l2.5 2.5-2.5 2.5',
    schemas: 'M7.5 3.5C3 3.5 7 10 2.5 10c4.5 0 .5 6.5 5 6.5M12.5 3.5c4.5 0 .5 6.5 5 6.5-4.5 0-.5 6.5-5 6.5',
    transactions: 'M3 6.5h14l-3-3M17 13.5H3l3 3',
    brokers: 'M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h.5M6 14h.5',
    mirrors: 'M10 3v14M7 6v8H2.5zM13 6v8h4.5z',
    scrub: 'M14 8.5a5.5 5.5 0 1 1-11 0 5.5 5.5 0 0 1 11 0zM12.5 12.5L17 17M6 8.5l2 2 3-3.5',
    balance: 'M10 3v14M6.5 17h7M5 5.5h10M5 5.5L2.5 12h5zM15 5.5L12.5 12h5z',
    traffic: 'M2.5 4h4v12h-4zM13.5 4h4v12h-4zM6.5 8h7M6.5 12h7',
    clients: 'M7.5 2.5v4M12.5 2.5v4M5 6.5h10V9A5 5 0 0 1 5 9zM10 14v3.5',
    rejections: `${ring}M4.7 4.7l10.6 10.6`,
    users: `${circle(10, 6.5, 3.2)}M3.5 17c1-6 12-6 13 0`,
    acls: 'M4.5 9h11v8h-11zM7 9V6a3 3 0 0 1 6 0v3M10 12v2',
    quotas: 'M4 16a7.5 7.5 0 1 1 12 0zM10 12l3-4',
    theme: `${ring}M10 2.5v15M10 7l3.5-3.5M10 11l6-5.5M10 15l7.3-6.5`,
    keyboard: 'M2.5 5h15v10h-15zM6 8.5h.2M10 8.5h.2M14 8.5h.2M6.5 12h7',
    exit: 'M8 3.5H3.5v13H8M8 10h9M14 7l3 3-3 3',
    good: `${ring}M6.8 10.2l2.2 2.3 4.2-4.7`,
    advice: `${ring}M10 9.5v4M10 6.5v.2`,
    warning: 'M10 3l8 13.5H2zM10 8v4M10 14.2v.1',
    error: `${ring}M10 6v4.5M10 13.5v.2`,
};

export const icon = (name) =>
    svg('svg', { class: 'icon', viewBox: '0 0 20 20', 'aria-hidden': 'true' }, svg('path', { d: strokes[name] }));
