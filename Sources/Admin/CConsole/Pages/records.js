// Records of a topic: the list, its search and the live tail.

import { api, get, query } from './api.js';
import { kinds, needsSchema } from './decoders.js';
import { details, exportButtons, partLine, registeredJSON } from './details.js';
import { button, data, field, h, kept, note, options, refusal, say, show, time } from './elements.js';
import { download, recordLine } from './export.js';
import { topicPath } from './overview.js';
import { bytesOf, framedValue } from './parts.js';
import { pastedPreviews } from './pasted.js';
import { produce, resendButton } from './produce.js';
import { bytes, count, isDate, perSecond, plural, time as localTime, zoneName } from './text.js';

const pageSize = 50;
// What the live tail keeps. It asks once a second for the newest records only, however many there are.
const tailSize = 200;
// How many of the newest records a live tail searches at most once it has fallen behind.
const largestReach = 5000;
// The node parses a pasted schema, so it is sent only after a pause in typing.
const typingMilliseconds = 300;

const begins = [['latest', 'Newest first'], ['earliest', 'Oldest first'], ['offset', 'From offset'],
    ['time', 'From time']];
const idOf = (record) => `${record.partition}:${record.offset}`;

export function recordsTab(view, content, topic) {
    const storageKey = `dmq.decoding.${topic}`;
    let decoding = { kind: 'auto', schema: '' };
    try { decoding = { ...decoding, ...JSON.parse(localStorage.getItem(storageKey)) }; } catch { /* Not ours. */ }
    const given = Object.fromEntries(view.parameters);
    const wanted = given.offset && `${given.partition}:${given.offset}`;
    const state = {
        records: [], opened: new Map(), isTailing: false, isBusy: false, isAtEnd: false, readCount: 0, more: null,
        rate: null, run: 0, missing: new Set(), decodingProblem: null,
    };
    let pasted = pastedPreviews(decoding, framedValue, draw);

    // MARK: Controls

    const partition = h('select', options([['', 'All']]));
    const begin = h('select', options(begins, given.order ?? (wanted ? 'offset' : 'latest')));
    const offset = h('input', { type: 'number', min: 0, value: given.offset ?? '0' });
    const moment = h('input', { type: 'datetime-local', step: 1 });
    if (isDate(Number(given.time))) moment.value = localTime(Number(given.time)).replace(' ', 'T');
    const inputs = Object.fromEntries(['key', 'value', 'header']
        .map((name) => [name, h('input', { type: 'search', value: given[name] })]));
    inputs.header.placeholder = 'name[=text]';
    const kind = h('select', options(kinds, decoding.kind));
    const schema = h('textarea', { spellcheck: 'false', value: decoding.schema });
    const schemaPlace = h('label', 'Schema of the values', schema);
    const [offsetPlace, momentPlace] = [field('Offset', offset), field(`Time (${zoneName()})`, moment)];
    const tail = h('button', { type: 'button', 'aria-pressed': 'false', onclick: () => toggleTail() }, 'Live tail');
    const stop = () => { state.run += 1; finish(); };
    const save = button('Download', downloadAll, { class: 'end', title: 'Save the listed records as JSON Lines' });
    const partitionCount = () => partition.options.length - 1;
    const written = () => {
        // The button of an opened record is about to go.
        write.focus();
        if (!state.isTailing) search();
    };
    // Enabled when the partitions are known.
    const write = h('button', { type: 'button', disabled: true, onclick: async () => {
        if (await produce(topic, partitionCount())) written();
    } }, 'Produce record');
    const [summary, gaps, list, more] = [h('div.bar.middle'), h('div'), h('div'), h('div')];
    content.append(
        h('form.bar.panel', { role: 'search', onsubmit: (event) => { event.preventDefault(); showAddress(); search(); } },
            field('Key contains', inputs.key, { isWide: true }),
            field('Value contains', inputs.value, { isWide: true }),
            field('Header', inputs.header, { isWide: true }), field('Partition', partition), field('Order', begin),
            offsetPlace, momentPlace, field('Show values as', kind), h('button.primary', 'Search'), tail),
        schemaPlace, h('div.bar.middle', summary, save, view.may('Write', 'topic') && write), gaps, list, more);

    const showControls = () => {
        offsetPlace.hidden = begin.value !== 'offset';
        momentPlace.hidden = begin.value !== 'time';
        schemaPlace.hidden = !needsSchema(kind.value);
        schema.placeholder = kind.value === 'avro' ? '{"type": "record", "name": "Order", "fields": [ … ]}'
            : 'message Order { string id = 1; }   Without a schema fields have numbers.';
    };
    begin.onchange = showControls;
    let typing = 0;
    schema.oninput = () => {
        clearTimeout(typing);
        typing = setTimeout(kind.onchange, typingMilliseconds);
    };
    kind.onchange = () => {
        decoding = { kind: kind.value, schema: schema.value };
        pasted = pastedPreviews(decoding, framedValue, draw);
        localStorage.setItem(storageKey, JSON.stringify(decoding));
        showControls();
        draw();
    };
    showControls();

    // MARK: Reading

    const filters = () => Object.fromEntries(Object.entries(inputs).map(([name, input]) => [name, input.value]));
    const hasFilter = () => Object.values(inputs).some((input) => input.value);
    const read = async (parameters) => {
        const run = state.run;
        const answer = await view.get(api`/api/v1/storage/topics/${topic}/records`
            + query({ partition: partition.value, ...filters(), limit: pageSize, decode: true, ...parameters }));
        // The records of a search that was stopped or replaced meanwhile must not reach the list.
        if (run !== state.run) throw new DOMException('The search has ended.', 'AbortError');
        // A search has gaps from then on; the live tail shows the present state.
        if (state.isTailing) state.missing.clear();
        for (const number of answer.missingPartitions) state.missing.add(number);
        state.decodingProblem ??= answer.decodingProblem;
        return answer;
    };
    const places = (entries) => entries.map(([number, place]) => `${number}:${place}`).join(',');

    function finish(error) {
        state.isBusy = false;
        draw();
        if (error) show(summary, refusal(error));
    }

    // Runs one search step after the other until there is a page of records.
    async function fill() {
        const run = state.run += 1;
        const goal = state.records.length + pageSize;
        state.isBusy = true;
        draw();
        try {
            while (!state.isAtEnd && state.records.length < goal) {
                await state.more();
                draw();
            }
            finish();
        } catch (error) {
            if (error.name !== 'AbortError' && run === state.run) finish(error);
        }
    }

    const chosenTime = () => begin.value === 'time' && moment.value ? new Date(moment.value).getTime() : null;

    // The address repeats the search, in any time zone.
    function showAddress() {
        const address = topicPath(topic, 'records') + query({
            ...filters(), partition: partition.value, order: begin.value === 'latest' ? null : begin.value,
            offset: begin.value === 'offset' ? offset.value : null, time: chosenTime(),
        });
        if (address !== location.hash) history.pushState(null, '', address);
    }

    function search() {
        if (state.isTailing) toggleTail(false);
        Object.assign(state, { records: [], isAtEnd: false, readCount: 0, rate: null, missing: new Set() });
        state.decodingProblem = null;
        state.opened.clear();
        state.more = begin.value === 'latest' ? backward() : forward();
        return fill();
    }

    function take(answer) {
        state.records.push(...answer.records);
        state.readCount += answer.readCount;
    }

    // From a place on; each answer says where the next one continues.
    function forward() {
        let next = { timestamp: chosenTime() };
        if (begin.value === 'offset') {
            const numbers = partition.value ? [partition.value] : partitionNumbers();
            next = { from: places(numbers.map((number) => [number, offset.value || 0])) };
        }
        return async () => {
            const answer = await read({ order: 'oldest', ...next });
            take(answer);
            next = { ...next, from: places(answer.partitions.map((place) => [place.partition, place.nextOffset])) };
            state.isAtEnd = answer.isAtEnd;
        };
    }

    // From the end on; the node merges the partitions by timestamp.
    function backward() {
        let before = null;
        return async () => {
            const answer = await read({ order: 'newest', before });
            take(answer);
            // A partition that comes back in the middle of a search would begin again at its end.
            before = places([...answer.partitions.map((place) => [place.partition, place.nextOffset]),
                ...answer.missingPartitions.map((number) => [number, 0])]);
            state.isAtEnd = answer.isAtEnd;
        };
    }

    const partitionNumbers = () => [...partition.options].map((option) => option.value).filter(Boolean);

    // MARK: Live tail

    let ends = null;
    // How many of the newest records the next request searches; null: all new ones.
    let reach = null;
    let lastAsked = 0;

    function toggleTail(isOn = !state.isTailing) {
        state.isTailing = isOn;
        state.run += 1;
        state.isBusy = false;
        tail.setAttribute('aria-pressed', String(isOn));
        if (isOn) {
            Object.assign(state, { records: [], isAtEnd: true, readCount: 0, rate: null, decodingProblem: null });
            state.opened.clear();
            ends = null;
            follow();
        }
        draw();
    }

    const follow = view.every(1, async () => {
        if (!state.isTailing) return;
        const from = ends && places(ends.map((place) => [place.partition, place.nextOffset]));
        // A search looks at all new records; without one the newest are enough.
        const answer = await read({ from, last: from && hasFilter() ? reach : tailSize, limit: tailSize });
        // A search that finds more than the list holds would fall further and further behind.
        reach = answer.isAtEnd ? null : Math.min(Math.max(answer.readCount, 1), largestReach);
        const now = performance.now();
        const sum = (entries) => entries.reduce((total, place) => total + place.endOffset, 0);
        if (ends) state.rate = (sum(answer.partitions) - sum(ends)) / (now - lastAsked) * 1000;
        [ends, lastAsked] = [answer.partitions, now];
        answer.records.sort((one, other) => other.timestamp - one.timestamp || other.offset - one.offset);
        state.records = [...answer.records, ...state.records].slice(0, tailSize);
        draw();
    });

    // MARK: Showing

    function draw() {
        const { records } = state;
        show(summary,
            state.isTailing && h('span', `${perSecond(state.rate)} new records/s. The newest are on top.`),
            !state.isTailing && h('span.quiet', state.isBusy ? 'Searching … ' : '',
                hasFilter() || state.readCount > records.length
                    ? `${plural(records.length, 'record')} found in ${count(state.readCount)}`
                    : plural(records.length, 'record')),
            state.isBusy && button('Stop', stop));
        save.disabled = records.length === 0;
        show(more,
            !state.isTailing && state.more && !state.isAtEnd
                && button(hasFilter() ? 'Continue the search' : 'Show more', () => { if (!state.isBusy) fill(); },
                    { 'aria-disabled': String(state.isBusy) }));
        const missing = [...state.missing].sort((one, other) => one - other);
        show(gaps, missing.length > 0 && h('ul.notes', note('warning',
            `${missing.length === 1 ? 'Partition' : 'Partitions'} ${missing.join(', ')} could not be read: `
                + 'there is no leader, or it does not respond.',
            'Records may be missing from this list. Search again when the brokers are back.')),
        state.decodingProblem && h('ul.notes',
            note('warning', 'Some records are shown and searched as bytes only.', data(state.decodingProblem))));
        if (needsSchema(decoding.kind)) pasted.request(records.filter((record) => record.valueSize != null && !record.isCut));
        if (records.length === 0) {
            return show(list, h('div.sheet', h('p.empty', state.isBusy ? 'Reading …' : state.isTailing
                ? 'Waiting for new records.' : missing.length > 0 ? 'Nothing found in the other partitions.' : hasFilter()
                    ? 'No record matches. Upper and lower case must agree.'
                    : 'There are no records here.')));
        }
        const names = ['Partition : offset', 'Timestamp', 'Key', 'Value', 'Size'];
        const cell = (index, ...children) => h('td', {
            role: 'cell', 'data-label': names[index], class: index === 4 && 'number' }, h('div', children));
        show(list, h('div.sheet', h('table.records', { 'aria-label': 'Records', role: 'table' },
            h('thead', h('tr', { role: 'row' }, names.map((name, index) =>
                h('th', { scope: 'col', class: index === 4 && 'number' }, name)))),
            h('tbody', records.map((record) => {
                const id = idOf(record);
                const isOpen = state.opened.has(id);
                return [
                    h('tr', { role: 'row', class: id === wanted && 'wanted' },
                        cell(0, h('button.open', { type: 'button', 'aria-expanded': String(isOpen),
                            title: 'Show the whole record', onclick: () => toggle(record) },
                        `${record.partition} : ${count(record.offset)}`)),
                        cell(1, time(record.timestamp)), cell(2, preview(record, 'key')),
                        cell(3, preview(record, 'value')),
                        cell(4, bytes((record.keySize ?? 0) + (record.valueSize ?? 0)))),
                    isOpen && h('tr', { role: 'row' },
                        h('td', { colspan: 5, role: 'cell' }, kept(state.opened.get(id)))),
                ];
            })))));
    }

    function preview(record, name) {
        const content = bytesOf(record, name);
        if (!content) return h('span.quiet', name === 'value' ? 'null (tombstone)' : 'null');
        const shown = name === 'key' ? 'auto' : decoding.kind;
        const own = needsSchema(shown) && !record.isCut ? pasted.get(record) ?? { json: '…' } : {};
        const json = own.json ?? registeredJSON(record, name, shown);
        if (own.error && !json) return data(own.error, 'span.invalid');
        return partLine(content, json, shown);
    }

    // A search returns only the beginning of a long record.
    async function complete(record) {
        if (!record.isCut) return record;
        const answer = await view.get(api`/api/v1/storage/topics/${topic}/partitions/${record.partition}`
            + query({ offset: record.offset, limit: 1, decode: true }));
        const whole = answer.records.find((found) => found.offset === record.offset);
        if (!whole) throw new Error(`Record ${idOf(record)} was deleted meanwhile.`);
        return { ...whole, partition: record.partition };
    }

    async function downloadAll() {
        try {
            const lines = [];
            // An import writes in the order of the file, and the last record of a key must stay its last.
            const ordered = [...state.records].sort((one, other) => one.partition - other.partition || one.offset - other.offset);
            for (const record of ordered) lines.push(recordLine(await complete(record), partitionCount()));
            download(`${topic}.jsonl`, lines);
        } catch (error) {
            if (error.name !== 'AbortError') say(`Nothing was saved. ${error.message}`);
        }
    }

    async function toggle(record) {
        const id = idOf(record);
        if (state.opened.delete(id)) return draw();
        // The rows have to stay where they are while one is read.
        if (state.isTailing) toggleTail(false);
        const place = h('div.record', h('p.quiet', 'Reading …'));
        state.opened.set(id, place);
        draw();
        try {
            const whole = await complete(record);
            const resend = await resendButton(view, { topic, partitionCount: partitionCount(), record: whole, written });
            const opened = await details(whole, decoding, [resend, exportButtons(topic, whole, partitionCount())]);
            if (state.opened.has(id)) state.opened.set(id, opened);
        } catch (error) {
            state.opened.set(id, h('div.record', refusal(error)));
        }
        draw();
    }

    get(api`/api/v1/metadata/topics/${topic}`, view.signal).then(async (found) => {
        partition.append(...found.partitions.map((one) => h('option', { value: one.id }, one.id)));
        partition.value = given.partition ?? '';
        write.disabled = false;
        // The live tail may be on already.
        if (!state.isTailing) await search();
        const first = state.records.find((record) => idOf(record) === wanted);
        if (first) toggle(first);
    }).catch((error) => { if (error.name !== 'AbortError') show(list, refusal(error)); });
}
