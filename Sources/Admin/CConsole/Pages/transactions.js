// Transactional producers, their open transactions, and aborting one.

import { api, get, post } from './api.js';
import { confirm, data, h, link, omissions, tag } from './elements.js';
import { listPage } from './lists.js';
import { brokerLink, topicPath } from './overview.js';
import { permissionsOn } from './permissions.js';
import { duration, plural } from './text.js';

const stateKinds = { Ongoing: 'accent', CompleteCommit: 'good', PrepareAbort: 'warning', CompleteAbort: 'warning' };

const openFor = (transaction) => transaction.startedAt == null ? null : Math.max(Date.now() - transaction.startedAt, 0);
const topicsOf = (transaction) => [...new Set(transaction.partitions.map((place) => place.topic))];

const partitionsOf = (transaction) => topicsOf(transaction).map((topic) => h('div', link(topicPath(topic), topic), ' / ',
    transaction.partitions.filter((place) => place.topic === topic).map((place) => place.partition).join(', ')));

// Permissions that one refresh asks for. Further transactions get their button with the next refresh.
const askedAtOnce = 100;

// Adds to `mayAbort`, by transactional ID, whether the user may abort the open transactions.
const askPermissions = (view, { transactions }, mayAbort) => Promise.all(transactions
    .filter((one) => one.state === 'Ongoing' && !mayAbort.has(one.transactionalId)).slice(0, askedAtOnce)
    .map(async ({ transactionalId: id }) => {
        const may = await permissionsOn(id, view.signal);
        mayAbort.set(id, may('Write', 'transactionalId'));
    }));

export const transactionsPage = (view, mayAbort = new Map()) => listPage(view, {
    title: 'Transactions', path: '/api/v1/transactions',
    description: 'An open transaction holds back read_committed consumers of its partitions until it ends.',
    empty: 'There are no transactional producers. A producer with a transactional.id appears here.',
    rows: (answer) => answer.transactions, name: (one) => one.transactionalId,
    text: (one) => [one.transactionalId, one.state, ...topicsOf(one)].join(' '),
    notes: (answer) => omissions('Transactions', answer),
    prepare: (answer) => askPermissions(view, answer, mayAbort),
    columns: [
        { name: 'Transactional ID', order: (one) => one.transactionalId, cell: (one) => data(one.transactionalId) },
        { name: 'State', className: 'bare', order: (one) => one.state,
            cell: (one) => tag(one.state, stateKinds[one.state]) },
        { name: 'Partitions', className: 'bare', cell: partitionsOf },
        { name: 'Open for', isNumber: true, order: openFor, cell: (one) => one.startedAt != null && duration(openFor(one)) },
        { name: 'Timeout', isNumber: true, isMinor: true, cell: (one) => duration(one.timeoutMs) },
        { name: 'Producer ID', isNumber: true, isMinor: true, cell: (one) => one.producerId },
        { name: 'Epoch', isNumber: true, isMinor: true, cell: (one) => one.producerEpoch },
        { name: 'Coordinator', isNumber: true, isMinor: true,
            cell: (one) => brokerLink(view, one.coordinator) },
    ],
    actions: (one) => one.state === 'Ongoing' && mayAbort.get(one.transactionalId)
        ? [['Abort', () => abort(one.transactionalId)]] : [],
});

const abort = (id) => confirm('Abort a transaction?', {
    action: 'Abort transaction', isDangerous: true, done: 'The transaction is aborted.',
    preview: async () => {
        const transaction = await get(api`/api/v1/transactions/${id}`);
        if (transaction.state !== 'Ongoing') return { content: [], obstacle: 'The transaction has ended meanwhile.' };
        return h('p', 'Discards the uncommitted records of ', data(id, 'strong'),
            ` in ${plural(transaction.partitions.length, 'partition')}. The producer is fenced, and must be restarted.`);
    },
    run: () => post(api`/api/v1/transactions/${id}/abort`),
});
