// Line charts over time. All positions are percentages, so a chart follows its container without being redrawn.

import { h } from './elements.js';
import { svg } from './icons.js';
import { clock } from './text.js';

const minute = 60000;

// The smallest round number that is at least `value`, and whose half is round too. Sizes are round in KiB, MiB, ….
function axisMaximum(value, isSize) {
    const least = Math.max(value, 2);
    const unit = isSize ? 1024 ** Math.floor(Math.log2(least) / 10) : 1;
    if (isSize && least / unit > 800) return 1024 * unit;
    const power = unit * 10 ** Math.floor(Math.log10(least / unit));
    const steps = power === unit ? [1, 2, 4, 6, 8, 10] : [1, 1.6, 2, 3, 4, 6, 8, 10];
    return power * steps.find((step) => step * power >= least);
}

// Splits points where a value or a sample is missing: a line across the gap would show data that nobody measured.
function unbrokenRuns(points, key, intervalMs) {
    const runs = [];
    let previous = null;
    for (const point of points.filter((one) => one[key] != null)) {
        if (!previous || point.timestamp - previous.timestamp > 1.5 * intervalMs) runs.push([]);
        runs.at(-1).push(point);
        previous = point;
    }
    return runs;
}

function timeTicks(start, end) {
    const step = minute * Math.ceil((end - start) / minute / 6);
    const ticks = [];
    for (let tick = Math.ceil(start / step) * step; tick <= end; tick += step) ticks.push(tick);
    return ticks;
}

function plot({ series, format, isSize }, { points, start, end, intervalMs, selected }) {
    const top = axisMaximum(Math.max(0, ...series.flatMap(({ key }) => points.map((one) => one[key] ?? 0))), isSize);
    const x = (timestamp) => ((timestamp - start) / (end - start) * 100).toFixed(2);
    const y = (value) => (100 - value / top * 100).toFixed(2);
    const curves = series.map(({ key }, index) => svg('g', { class: `series-${index}` },
        unbrokenRuns(points, key, intervalMs).map((run) => {
            // "h0" makes a single point visible as a dot.
            const line = `M${run.map((point) => `${x(point.timestamp)} ${y(point[key])}`).join('L')}h0`;
            return [svg('path', { class: 'area', d: `${line}V100H${x(run[0].timestamp)}z` }),
                svg('path', { class: run.length === 1 ? 'curve dot' : 'curve', d: line })];
        })));
    const label = (value) => value ? format(value).replace('.0 ', ' ') : '0';
    const cursor = selected && `${x(selected.timestamp)}%`;
    return svg('svg', { 'aria-hidden': 'true' },
        [0, top / 2, top].map((value) => [
            svg('line', { class: 'grid', x1: 0, x2: '100%', y1: `${y(value)}%`, y2: `${y(value)}%` }),
            svg('text', { x: -8, y: `${y(value)}%`, dy: 4, 'text-anchor': 'end' }, label(value))]),
        timeTicks(start, end).map((tick) =>
            svg('text', { x: `${x(tick)}%`, y: '100%', dy: 17, 'text-anchor': 'middle' }, clock(tick).slice(0, 5))),
        svg('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none' }, curves),
        selected && svg('line', { class: 'cursor', x1: cursor, x2: cursor, y1: 0, y2: '100%' }),
        selected && series.map(({ key }, index) => selected[key] != null
            && svg('circle', { class: `series-${index}`, cx: cursor, cy: `${y(selected[key])}%`, r: 3.5 })));
}

/* A chart whose legend shows the selected point, or else the newest. Pointer and arrow keys call `select(point)`.
   definition: { title, series: [{ name, key }], format(value), isSize, empty }
   range: { points, start, end, intervalMs, selected } */
export function chart(definition, range, select) {
    const { title, series, format, empty } = definition;
    const { points, start, end, selected } = range;
    const shown = selected ?? points.at(-1);
    const index = points.indexOf(shown);
    const values = series.map(({ name, key }) => [name, format(shown?.[key])]);
    const onpointermove = (event) => {
        const box = event.currentTarget.getBoundingClientRect();
        const timestamp = start + (event.clientX - box.left) / box.width * (end - start);
        const distance = (point) => Math.abs(point.timestamp - timestamp);
        select(points.reduce((best, point) => distance(point) < distance(best) ? point : best));
    };
    const onkeydown = (event) => {
        const next = { ArrowLeft: index - 1, ArrowRight: index + 1, Home: 0, End: points.length - 1 }[event.key];
        if (next === undefined) return;
        event.preventDefault();
        select(points[next] ?? shown);
    };
    const hasValues = points.some((point) => series.some(({ key }) => point[key] != null));
    return h('figure.chart',
        h('figcaption', h('h3', title), h('span.quiet', selected && clock(selected.timestamp)),
            h('span.legend', values.map(([name, value], place) =>
                h('span', h(`i.series-${place}`), `${name} `, h('b', value))))),
        hasValues ? h('div.plot', {
            tabindex: 0, role: 'slider', 'aria-label': title, 'aria-valuemax': points.length - 1,
            'aria-valuenow': index, 'aria-valuetext': `${clock(shown.timestamp)} ${values.flat().join(' ')}`,
            onpointermove, onkeydown, onpointerleave: () => select(null), onblur: () => select(null),
        }, plot(definition, range)) : h('p.empty', points.length ? empty : 'Waiting for samples …'));
}
