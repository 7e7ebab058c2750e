// Damaged files, their repairs, and the scrubber of each node.

import { post } from './api.js';
import { button, confirm, data, h, note, show, table, tag, time } from './elements.js';
import { bytes, count, duration } from './text.js';

export function scrubPage(view) {
    const content = h('section');
    const refresh = view.every(3, async () => showStatus(content, await view.get('/api/v1/scrub')));
    const action = view.may('Alter') && button('Scrub now', async () => { if (await start()) refresh(); });
    view.element.append(h('div.title', h('h1', 'Scrub'), h('div.actions', action)), content);
}

const start = () => confirm('Scrub all nodes now?', {
    action: 'Start', run: () => post('/api/v1/scrub/start'), done: 'The scrub has started.',
    preview: () => h('p', 'Each node reads all its files at full speed, and repairs the damage that it finds.'),
});

function verdict(status, damage) {
    if (damage.some((one) => one.obstacle != null)) {
        return note('error', 'Some damage cannot be repaired.', 'The overview names the remedy.',
            h('a.button', { href: '#/' }, 'Show the overview'));
    }
    if (damage.length > 0) return note('warning', 'Damaged files are being repaired.');
    return status.isIntact ? note('good', 'No damage is known.') : note('warning', 'Some nodes have not reported.');
}

function state(node) {
    if (node.error != null) return [tag('unknown', 'warning'), h('small', node.error)];
    if (!node.isRunning) return tag('idle');
    return [tag('running', 'good'), h('small', `${bytes(node.verifiedBytes)} of ${bytes(node.totalBytes)}`)];
}

function showStatus(element, status) {
    const all = (name) => status.nodes.flatMap((node) => node[name].map((one) => ({ ...one, nodeId: node.nodeId })));
    const [damage, repairs] = [all('damage'), all('repairs').sort((a, b) => b.timestamp - a.timestamp)];
    const nodeColumn = { name: 'Node', cell: (one) => `Node ${one.nodeId}` };
    const ifKnown = (cell) => (node) => node.error == null && cell(node);
    show(element,
        h('ul.notes', verdict(status, damage)),
        h('h2', 'Nodes'),
        table([
            nodeColumn,
            { name: 'Scrubber', className: 'bare', cell: state },
            { name: 'Last pass',
                cell: ifKnown((node) => node.lastPassAgeMs == null ? 'none' : `${duration(node.lastPassAgeMs)} ago`) },
            { name: 'Found', isNumber: true, cell: ifKnown((node) => count(node.foundCount)) },
            { name: 'Repaired', isNumber: true, cell: ifKnown((node) => count(node.repairedCount)) },
        ], status.nodes, { label: 'Nodes' }),
        damage.length > 0 && [h('h2', 'Damage'), table([
            nodeColumn,
            { name: 'Partition', cell: (one) => [data(one.topic), ` / ${one.partition}`,
                one.endOffset > one.startOffset && h('small', `offsets ${one.startOffset} to ${one.endOffset - 1}`)] },
            { name: 'Cause', cell: (one) => [data(one.reason), h('small', data(one.path))] },
            { name: 'Repair', cell: (one) => data(one.obstacle ?? 'under way') },
        ], damage, { label: 'Damage' })],
        h('h2', 'Recent repairs'),
        table([
            nodeColumn,
            { name: 'Time', cell: (one) => time(one.timestamp, true) },
            { name: 'Cause', cell: (one) => [data(one.reason), h('small', data(one.path))] },
        ], repairs, { label: 'Recent repairs', empty: 'No repairs since the nodes started.' }));
}
