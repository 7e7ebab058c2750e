// The balancer: what it moves and why, what holds it up, and orders to it.

import { api, post, query } from './api.js';
import { confirm, data, figures, h, link, note, show, table, tag } from './elements.js';
import { topicPath } from './overview.js';
import { bytes, bytesPerSecond, count, duration, plural, sentence } from './text.js';

const states = {
    balanced: ['good', 'Balanced. Nothing needs to move.'],
    moving: ['advice', 'Moving. Clients can use all partitions meanwhile.'],
    waiting: ['advice', 'Waiting. The balancer goes on by itself.'],
    blocked: ['warning', 'Blocked. The balancer needs your help.'],
    paused: ['warning', 'Paused. No new moves begin.'],
    off: ['advice', 'Off, because dmq.balancer.enable is false. “Balance now” balances once.'],
};
const brokerKinds = { active: 'good', lost: 'error', absent: 'error', demoted: 'warning' };

const change = (now, planned) => now === planned ? now : `${now} → ${planned}`;
const order = (name, parameters = {}) => post(`/api/v1/balance/${name}${query(parameters)}`);

export function balancePage(view) {
    const [actions, content] = [h('div.actions'), h('section')];
    view.element.append(h('div.title', h('h1', 'Balance'), actions), content);
    const refresh = view.every(3, async () => {
        const status = await view.get('/api/v1/balance?moves=50');
        const button = (name, ask, isDisabled = false) => h('button', {
            type: 'button', disabled: isDisabled, onclick: async () => { if (await ask(status)) refresh(); },
        }, name);
        // Each button keeps its place, so that the focus stays on it when the state changes.
        show(actions, view.may('Alter') && [
            status.state === 'paused' ? button('Resume', resume) : button('Pause', pause),
            button('Cancel copies', cancel, status.runningCount === 0),
            button('Balance now', () => start(false)), button('Even out load', () => start(true))]);
        showStatus(content, status);
    });
}

const blockers = (status) => status.blockers.map((blocker) =>
    note(status.state === 'balanced' ? 'advice' : 'warning', data(sentence(blocker.message)),
        data(sentence(blocker.remedy))));

function showStatus(element, status) {
    const [kind, words] = states[status.state] ?? ['advice', status.state];
    const more = status.moveCount - status.moves.length;
    show(element,
        h('ul.notes', note(kind, words), blockers(status)),
        figures([
            ['Moves left', count(status.moveCount), `${count(status.runningCount)} running`],
            ['To copy', bytes(status.remainingBytes), status.includesLoad && 'also to even out the load'],
            ['Copying', bytesPerSecond(status.copyBytesPerSecond), status.throttleBytesPerSecond != null
                && `at most ${bytesPerSecond(status.throttleBytesPerSecond)} for each broker`],
            ['Time left', duration(status.moveCount > 0 ? status.remainingMs : null)],
            status.placedByHandCount > 0
                && ['Placed by hand', count(status.placedByHandCount), 'the balancer leaves them'],
        ]),
        h('h2', 'Brokers, now and after the moves'),
        table([
            { name: 'Broker', cell: (broker) => [link(api`#/brokers/${broker.brokerId}`, `Broker ${broker.brokerId}`),
                broker.rack != null && h('small', 'rack ', data(broker.rack))] },
            { name: 'State', className: 'bare', cell: (broker) => [tag(broker.state, brokerKinds[broker.state]),
                broker.isDraining && broker.state !== 'draining' && [' ', tag('draining')],
                broker.detail != null && h('small', data(broker.detail))] },
            { name: 'Leaders', isNumber: true,
                cell: (broker) => change(count(broker.leaderCount), count(broker.plannedLeaderCount)) },
            { name: 'Replicas', isNumber: true,
                cell: (broker) => change(count(broker.replicaCount), count(broker.plannedReplicaCount)) },
            { name: 'Size', isNumber: true,
                cell: (broker) => change(bytes(broker.bytes), bytes(broker.plannedBytes)) },
            { name: 'In, out', isNumber: true, cell: (broker) =>
                `${bytesPerSecond(broker.bytesInPerSecond)}, ${bytesPerSecond(broker.bytesOutPerSecond)}` },
        ], status.brokers, { label: 'Brokers' }),
        h('h2', 'Moves'), movesTable(status.moves),
        more > 0 && h('p.quiet', `And ${count(more)} more.`));
}

function movesTable(moves) {
    return table([
        { name: 'Partition', cell: (move) => [link(topicPath(move.topic), move.topic), ` / ${move.partition} `,
            move.isRunning && tag('running', 'good')] },
        { name: 'Move', cell: (move) => [move.sourcePlace != null
            ? [`${move.action} `, data(move.sourcePlace), ' → ', data(move.targetPlace), ` on broker ${move.source}`]
            : `${move.action === 'copy' ? 'replica' : move.action} from broker ${move.source} to ${move.target}`,
        h('small', move.reason.replaceAll('-', ' '))] },
        { name: 'To copy', isNumber: true, cell: (move) => move.bytes > 0 && bytes(move.remainingBytes) },
    ], moves, { label: 'Moves', empty: 'No moves.' });
}

const pause = (status) => confirm('Pause the balancer?', {
    action: 'Pause', run: () => order('pause'), done: 'The balancer is paused.',
    preview: () => h('p', 'No new moves begin until you resume, not even to restore the replicas of a lost broker.',
        status.runningCount > 0 && ` The ${plural(status.runningCount, 'running move')} will finish.`),
});

const resume = (status) => confirm('Resume the balancer?', {
    action: 'Resume', run: () => order('resume'), done: 'The balancer goes on.',
    preview: () => h('p', `${plural(status.moveCount, 'move')} planned, ${bytes(status.remainingBytes)} to copy.`),
});

const cancel = (status) => confirm('Cancel the running copies?', {
    action: 'Cancel the copies', isDangerous: true, run: () => order('cancel'),
    done: (answer) => `${plural(answer.changedCount, 'partition')} reverted. The balancer is paused.`,
    preview: () => h('p', `Reverts ${plural(status.runningCount, 'running move')} where that is safe, deletes what `
        + 'they have copied, and pauses the balancer. No records are lost.'),
});

const start = (load) => confirm(load ? 'Even out traffic and sizes?' : 'Balance now?', {
    action: 'Start', run: () => order('start', { load }), done: 'The balancer has started.',
    preview: async () => {
        const plan = await order('start', { load, dryRun: true, moves: 5 });
        return {
            obstacle: plan.moveCount === 0 ? 'Nothing would move.' : null,
            content: [h('ul.notes', blockers(plan)), plan.moveCount > 0 && [
                h('p', `${plural(plan.moveCount, 'move')}, ${bytes(plan.remainingBytes)} to copy. The first ones:`),
                movesTable(plan.moves)]],
        };
    },
});
