// Throughput, latency, lag and disk use in the last hour, of the cluster or of one broker.

import { query } from './api.js';
import { chart } from './charts.js';
import { h, refusal, show } from './elements.js';
import { brokerList, bytes, bytesPerSecond, clock, latency, shortCount } from './text.js';

const charts = [
    { title: 'Throughput', format: bytesPerSecond, isSize: true,
        series: [{ name: 'In', key: 'bytesInPerSecond' }, { name: 'Out', key: 'bytesOutPerSecond' }] },
    { title: 'Produce latency', format: latency, empty: 'No produce requests in this period.',
        series: [{ name: 'p50', key: 'produceP50Ms' }, { name: 'p99', key: 'produceP99Ms' }] },
    { title: 'Consumer lag', format: shortCount, empty: 'The lag has not been measured in this period.',
        series: [{ name: 'Offsets', key: 'lag' }] },
    { title: 'Disk use', format: bytes, isSize: true, series: [{ name: 'All replicas', key: 'logBytes' }] },
];
const periods = [['5 min', 300000], ['15 min', 900000], ['1 h', 3600000]];

// Until the user chooses, the shortest period that holds all samples: a new cluster would fill little of an hour.
function fittingPeriod({ points, timestamp }) {
    const age = timestamp - (points[0]?.timestamp ?? timestamp);
    return (periods.find(([, length]) => length >= age) ?? periods.at(-1))[1];
}

const omissions = (history) => [[history.missingBrokers, 'not responding'], [history.unsupportedBrokers, 'no history']]
    .filter(([ids]) => ids.length > 0).map(([ids, reason]) => `Without ${brokerList(ids)} (${reason}). `);

// Each broker keeps its own history in memory, so a sum lacks the brokers that are down or have restarted. A sample that
// this page has seen with more brokers stays.
function merged(known, fresh) {
    const earlier = new Map(known.points.map((point) => [point.timestamp, point]));
    const expected = fresh.brokers.length + fresh.missingBrokers.length;
    const points = fresh.points.map((point) => {
        const seen = earlier.get(point.timestamp);
        const best = seen?.brokerCount > point.brokerCount ? seen : point;
        return { ...best, isPartial: best.brokerCount < expected };
    });
    return { ...fresh, points };
}

function partialPeriod(points) {
    const partial = points.filter((point) => point.isPartial);
    return partial.length > 1
        && `From ${clock(partial[0].timestamp)} to ${clock(partial.at(-1).timestamp)}, the charts lack brokers.`;
}

// Returns a section that keeps itself up to date. `loaded(point)` gets the newest sample, if there is one.
export function historySection(view, { broker, loaded } = {}) {
    const element = h('section');
    // Empty charts hold the place until the first response, so that nothing below them moves.
    let history = { timestamp: Date.now(), points: [], missingBrokers: [], unsupportedBrokers: [] };
    let [chosenPeriod, selectedTime] = [null, undefined];

    function select(point) {
        if (point?.timestamp === selectedTime) return;
        selectedTime = point?.timestamp;
        draw();
    }

    function draw() {
        if (history.brokers?.length === 0) return show(element);
        const period = chosenPeriod ?? fittingPeriod(history);
        const end = history.points.at(-1)?.timestamp ?? history.timestamp;
        const points = history.points.filter((point) => point.timestamp >= end - period);
        const selected = points.find((point) => point.timestamp === selectedTime);
        const range = { points, start: end - period, end, intervalMs: history.intervalMs, selected };
        show(element,
            h('div.title', h('h2', 'Activity'), h('span.quiet', omissions(history), partialPeriod(points)),
                h('div.segments', { role: 'group', 'aria-label': 'Period' }, periods.map(([name, length]) =>
                    h('button', {
                        type: 'button', 'aria-pressed': String(length === period),
                        onclick: () => { chosenPeriod = length; draw(); },
                    }, name)))),
            h('div.charts', charts.map((definition) => chart(definition, range, select))));
    }

    draw();
    view.every(10, async () => {
        try {
            history = merged(history, await view.get(`/api/v1/history${query({ broker })}`));
        } catch (error) {
            if (error.name === 'AbortError') throw error;
            loaded?.(undefined);
            // The page itself reports a missing permission and an unreachable broker.
            return show(element, error.status !== 403 && error.status !== 0 && refusal(error));
        }
        draw();
        loaded?.(history.points.at(-1));
    });
    return element;
}
