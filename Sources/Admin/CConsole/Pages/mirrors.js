// The topics that mirrors copy from other clusters, with their lags and problems.

import { data, link, note, tag } from './elements.js';
import { listPage } from './lists.js';
import { topicPath } from './overview.js';
import { count, duration } from './text.js';

const sourceOf = (mirror) => mirror.options.find((option) => option.name === 'source')?.value ?? '';

function stateOf({ mirror, stage, stoppedCount }) {
    if (stage === 'promoted') return tag(stage);
    if (stoppedCount > 0) return tag(`${stoppedCount} stopped`, 'warning');
    if (mirror.state === 'paused') return tag('paused', 'warning');
    return tag(stage, stage === 'following' ? 'good' : 'accent');
}

const remarksOf = (mirror) => [...mirror.problems, ...mirror.blockers, ...mirror.notes]
    .map((text) => note('warning', `Mirror ${mirror.name}: ${text}.`));

export const mirrorsPage = (view) => listPage(view, {
    title: 'Mirrors', path: '/api/v1/mirrors',
    description: 'Copies of topics of another cluster, with the same offsets. They are read-only until promoted.',
    empty: 'No topic is mirrored. Begin with dmq mirror create.',
    rows: (answer) => answer.mirrors.flatMap((mirror) => mirror.topics.map((topic) => ({ ...topic, mirror }))),
    name: (one) => `${one.mirror.name} ${one.name}`,
    notes: (answer) => answer.mirrors.flatMap(remarksOf),
    columns: [
        { name: 'Topic', order: (one) => one.name, cell: (one) => link(topicPath(one.name), one.name) },
        { name: 'State', className: 'bare', order: (one) => one.stage, cell: stateOf },
        { name: 'Mirror', order: (one) => one.mirror.name, cell: (one) => data(one.mirror.name) },
        { name: 'Source', isMinor: true, cell: (one) => data(sourceOf(one.mirror)) },
        { name: 'Partitions', isNumber: true, isMinor: true, cell: (one) => count(one.partitionCount) },
        { name: 'Lag', isNumber: true, order: (one) => one.lagRecords, cell: (one) => count(one.lagRecords) },
        { name: 'Behind', isNumber: true, order: (one) => one.lagMs, cell: (one) => duration(one.lagMs) },
    ],
});
