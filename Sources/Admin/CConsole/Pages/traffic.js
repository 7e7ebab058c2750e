// The traffic between racks, the topics that cause it, and the settings that would reduce it.

import { data, figures, h, link, note, show, table } from './elements.js';
import { topicPath } from './overview.js';
import { bytes, bytesPerSecond, sentence } from './text.js';

const kinds = [['producing', 'Producing'], ['replication', 'Replication'], ['consuming', 'Consuming']];

// A measurement takes its time, so the first one is short.
const [firstMilliseconds, laterMilliseconds] = [1000, 5000];

export function trafficPage(view) {
    const isSinceStart = view.parameters.get('since') === 'start';
    const content = h('section', h('p.quiet', 'Measuring…'));
    const tab = (name, href, isCurrent) => h('a', { href, 'aria-current': isCurrent && 'page' }, name);
    view.element.append(h('div.title', h('h1', 'Traffic between racks')),
        h('nav.tabs', { 'aria-label': 'Period' }, tab('Now', '#/traffic', !isSinceStart),
            tab('Since each broker’s start', '#/traffic?since=start', isSinceStart)), content);
    let interval = firstMilliseconds;
    view.every(isSinceStart ? 5 : 1, async () => {
        showTraffic(content, await view.get(`/api/v1/traffic?topics=20&intervalMs=${isSinceStart ? 0 : interval}`));
        interval = laterMilliseconds;
    });
}

function showTraffic(element, traffic) {
    const [unit, format] = traffic.intervalMs === 0 ? ['bytes', bytes] : ['bytesPerSecond', bytesPerSecond];
    const total = (sums, reach, field = unit) => kinds.reduce((sum, [kind]) => sum + sums[kind][reach][field], 0);
    const column = (name, value) => ({ name, isNumber: true, cell: (row) => value(row) > 0 && format(value(row)) });
    const bucket = column('Bucket', (row) => row.bucket[unit]);
    const rack = (name) => name == null ? h('span.quiet', 'unknown') : data(name);
    const unlisted = Math.round(100 * traffic.unlistedCrossRackBytes / total(traffic, 'crossRack', 'bytes'));
    show(element,
        h('ul.notes', traffic.brokers.map(({ detail }) => detail != null && note('warning', data(sentence(detail))))),
        figures([
            ...kinds.map(([kind, name]) => [name, format(traffic[kind].crossRack[unit]),
                `and ${format(traffic[kind].sameRack[unit])} within racks`]),
            ['Through the bucket', format(traffic.bucket[unit]), 'downloaded by followers'],
            ['Rack unknown', format(total(traffic, 'unknownRack')), 'may cross racks too'],
        ]),
        h('h2', 'What would help'), advice(traffic, (finding) => format(finding[unit])),
        h('h2', 'Topics that cause most'),
        table([
            { name: 'Topic', cell: ({ topic }) => link(topicPath(topic), topic) },
            column('Between racks', (topic) => total(topic, 'crossRack')),
            ...kinds.map(([kind, name]) => column(name, (topic) => topic[kind].crossRack[unit])),
            bucket, column('Rack unknown', (topic) => total(topic, 'unknownRack')),
        ], traffic.topics, { label: 'Topics', empty: 'No topics to list.' }),
        unlisted > 0 && h('p.quiet', `Topics that are not listed cause ${unlisted} % of the traffic between racks.`),
        h('h2', 'From rack to rack'),
        table([
            { name: 'Racks', cell: (flow) => [rack(flow.from), ' → ', rack(flow.to)] },
            ...kinds.map(([kind, name]) => column(name, (flow) => flow[kind][unit])), bucket,
        ], traffic.flows.filter((flow) => flow.from == null || flow.from !== flow.to),
        { label: 'Racks', empty: 'No records have left their rack.' }));
}

function advice({ findings, unadvisedTopics }, amount) {
    if (findings.length + unadvisedTopics.length === 0) return h('p.quiet', 'No setting would save much.');
    const size = (finding) => finding.bytes > 0 ? ` (${amount(finding)})` : '';
    return h('ul.notes',
        // A remedy may end with a command, and a full stop would be copied with it.
        findings.map((finding) => note('advice', data(sentence(finding.message + size(finding))),
            data(sentence(finding.remedy).slice(0, -1)))),
        unadvisedTopics.length > 0 && note('advice', 'Topics whose settings cannot be read get no advice.',
            data(unadvisedTopics.join(', '))));
}
