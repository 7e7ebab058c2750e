// The local and the remote part of a tiered topic.

import { api } from './api.js';
import { data, figures, h, note, refusal, table } from './elements.js';
import { bytes, count, duration, plural } from './text.js';

const lag = (size, milliseconds) => size === 0 ? 'none' : `${bytes(size)} · ${duration(milliseconds)}`;

// It needs Describe on the cluster, so a refusal leaves the rest of the page as it is.
export function tierSection(view, name) {
    return view.get(api`/api/v1/storage/usage/${name}/tiers`).then(describe, refusal)
        .then((content) => [h('h2', 'Tiered storage'), content]);
}

function describe({ tiers, stores }) {
    const sum = (rows, key) => rows.reduce((total, row) => total + row[key], 0);
    const oldest = Math.max(0, ...tiers.map((tier) => tier.uploadLagMs));
    const failing = stores.filter((store) => store.failure);
    return [
        failing.length > 0 && h('ul.notes', failing.map((store) =>
            note('warning', `The object store fails for broker ${store.broker}.`, data(store.failure)))),
        figures([
            ['Local', bytes(sum(tiers, 'localBytes')), 'on the disks of the leaders'],
            ['Remote', bytes(sum(tiers, 'remoteBytes')), plural(sum(tiers, 'remoteSegments'), 'segment')],
            ['Upload lag', bytes(sum(tiers, 'uploadLagBytes')), oldest > 0 && `for ${duration(oldest)}`],
            ['Store requests', count(sum(stores, 'requests')), `${plural(sum(stores, 'errors'), 'error')}, for all topics`],
        ]),
        table([
            { name: 'Partition', cell: (tier) => `Partition ${tier.partition}` },
            { name: 'Local', isNumber: true, cell: (tier) => bytes(tier.localBytes) },
            { name: 'Remote', isNumber: true, cell: (tier) => bytes(tier.remoteBytes) },
            { name: 'Local from', isNumber: true, isMinor: true, cell: (tier) => count(tier.localStartOffset) },
            { name: 'Uploaded to', isNumber: true, isMinor: true, cell: (tier) => count(tier.remoteEndOffset) },
            { name: 'Upload lag', isNumber: true, cell: (tier) => lag(tier.uploadLagBytes, tier.uploadLagMs) },
        ], tiers, { label: 'Tiers', empty: 'No leader has answered.' }),
    ];
}
