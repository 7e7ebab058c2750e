// The controls for a record's key, value and headers. What the user leaves alone is passed on as it was read, because
// controls change line ends, and encoding a decoded value again need not give the same bytes.

import { button, data, field, h, note, options, show, visible } from './elements.js';
import { encodingOfBytes, plainEncodings } from './encodings.js';
import { bytesOf, storedFields } from './parts.js';
import { rangeOf } from './pointer.js';
import { messagesOf, sampleOf } from './samples.js';

const literal = { spellcheck: 'false', autocomplete: 'off', autocapitalize: 'off' };
const hasLines = (text) => /[\r\n]/.test(text ?? '');
let faultCount = 0;

// Selects a range, and scrolls to it.
function reveal(control, [start, end]) {
    control.setSelectionRange(start, start);
    // Browsers scroll to the caret when a control gets the focus, but not to a selection.
    control.blur();
    control.focus();
    control.setSelectionRange(start, end);
}

// Text in a control, with the choice of its encoding. `original` is the record or header that is edited, if any.
function textEditor(control, { title, part, original, encodings, chosen, changed }) {
    const choice = h('select', { 'aria-label': `Format of ${title}` }, !chosen && h('option', { value: '' }, 'Choose a format'),
        options(Object.entries(encodings).map(([id, { name }]) => [id, visible(name)]), chosen));
    const fault = h('p.invalid', { id: `fault-${++faultCount}`, role: 'alert', hidden: true });
    const encoding = () => encodings[choice.value];
    const originalText = () => (original && encoding()?.read(original, part)) ?? null;
    const isUnchanged = () => originalText()?.replace(/\r\n?/g, '\n') === control.value;
    const showFault = (message) => {
        fault.hidden = !message;
        fault.textContent = visible(message);
        control.setAttribute('aria-invalid', String(Boolean(message)));
    };
    // Until the user types, another encoding shows the same bytes if it can, and else takes the first text.
    const first = originalText() ?? '';
    let filled = '';
    const update = () => {
        if (control.value === filled) {
            control.value = originalText() ?? first;
            filled = control.value;
        }
        control.disabled = choice.value === 'none';
        showFault('');
    };
    update();
    control.setAttribute('aria-describedby', fault.id);
    control.oninput = () => showFault('');
    choice.onchange = () => { update(); changed?.(); };

    function refuse(message, place) {
        const range = place?.pointer == null ? [0, control.value.length] : rangeOf(control.value, place);
        const line = control.value.slice(0, range[0]).split('\n').length;
        showFault(place?.pointer && hasLines(control.value) ? `Line ${line}: ${message}` : message);
        if (encoding()) reveal(control, range);
        else choice.focus();
        fault.scrollIntoView({ block: 'nearest' });
    }

    // The fields for a request; null after a fault has been shown.
    function encode(message) {
        const usesCRLF = /\r\n/.test(originalText()) && !/(^|[^\r])\n/.test(originalText());
        try {
            if (!encoding()) throw new Error('Choose a format.');
            return encoding().write(usesCRLF ? control.value.replaceAll('\n', '\r\n') : control.value, part, message);
        } catch (error) {
            refuse(error.message);
            return null;
        }
    }
    return { choice, fault, encoding, isUnchanged, refuse, encode };
}

// The key or the value. The last parameter is the result of `encodingsFor`.
export function partEditor(part, original, { encodings, usual, problem }) {
    const isKey = part === 'key';
    const bytes = original && bytesOf(original, part);
    const expectsSchema = Boolean(encodings[usual]?.schema);
    const { none, ...others } = encodings;
    const control = isKey && !expectsSchema && !hasLines(original?.key) ? h('input', literal)
        : h('textarea', { ...literal, rows: isKey ? 2 : 10 });
    const editor = textEditor(control, {
        title: `the ${part}`, part, original, changed: draw,
        encodings: isKey ? others : { ...others, none: { ...none, name: 'Null (tombstone)' } },
        chosen: !original || encodings.own || isKey && !bytes ? usual : encodingOfBytes(bytes),
    });
    const message = h('select', { 'aria-label': `Message of the ${part}` });
    const sample = button('Insert sample', () => {
        control.select();
        control.focus();
        // Unlike an assignment, this can be undone.
        document.execCommand('insertText', false, sampleOf(editor.encoding().schema, message.value));
        reveal(control, [0, 0]);
    }, { 'aria-label': `Insert sample ${part}` });
    const notes = h('ul.notes');

    const isUnchanged = () => editor.isUnchanged() && message.value === (editor.encoding().message ?? '');
    const isNull = () => isKey ? control.value === '' && !isUnchanged() : editor.choice.value === 'none';
    const lacksSchema = () => expectsSchema && !editor.encoding().schema && editor.choice.value !== 'none'
        && !(encodings.own && isUnchanged());
    const warning = () => note('warning', `The ${part} is not encoded with the topic’s schema.`,
        'Consumers that expect the schema fail at this record.');

    function draw() {
        const { schema, message: usualMessage } = editor.encoding() ?? {};
        const names = schema ? messagesOf(schema) : [];
        message.replaceChildren(...options(names.map((name) => [name, name]), usualMessage));
        message.hidden = names.length < 2;
        sample.hidden = !schema;
        control.placeholder = editor.choice.value === 'none' ? 'Deletes the key in a compacted topic'
            : [schema && 'JSON, which is encoded with the schema', isKey && 'Leave empty for no key'].filter(Boolean).join('. ');
        show(notes, lacksSchema() && warning(),
            problem && note('warning', `The schema of the ${part} could not be looked up.`, data(problem)));
    }
    draw();

    return {
        element: h('div.editor', field(isKey ? 'Key' : 'Value', control), editor.fault,
            h('div.tools', editor.choice, message, sample), notes),
        refuse: editor.refuse,
        isUnchanged: () => isUnchanged() || Boolean(original) && !bytes && isNull(),
        // A header that names a schema would misdescribe anything else.
        keepsSchemaHeader: () => isUnchanged() || !isNull() && (editor.choice.value === 'hex' || Boolean(editor.encoding().schema)),
        warning: () => !isNull() && lacksSchema() && warning(),
        fields() {
            if (isUnchanged()) return storedFields(original, part);
            return isNull() ? { [part]: null } : editor.encode(message.value || undefined);
        },
    };
}

function headerRow(original, number, remove) {
    const title = `header ${number}`;
    const name = h('input', { ...literal, 'aria-label': `Name of ${title}`, placeholder: 'Name', value: original?.key, required: !original });
    const shownName = name.value;
    const control = h(hasLines(original?.value) ? 'textarea' : 'input', { ...literal, 'aria-label': `Value of ${title}` });
    const editor = textEditor(control, {
        title, part: 'value', original, encodings: plainEncodings,
        chosen: original ? encodingOfBytes(bytesOf(original, 'value')) : 'text',
    });
    const row = {
        element: h('div.header', name, control, editor.choice,
            button('Remove', () => remove(row), { 'aria-label': `Remove ${title}` }), editor.fault),
        fields() {
            const value = editor.isUnchanged() ? storedFields(original, 'value') : editor.encode();
            return value && { ...original && name.value === shownName ? storedFields(original, 'key') : { key: name.value }, ...value };
        },
    };
    return row;
}

// Headers for which `isHidden` holds get no controls, and keep their places.
export function headersEditor(headers, isHidden) {
    let count = 0;
    const remove = (row) => {
        rows.delete(row);
        row.element.remove();
        add.focus();
    };
    const rows = new Set(headers.map((header) => isHidden(header) ? { fields: () => header } : headerRow(header, ++count, remove)));
    const add = button('Add header', () => {
        const row = headerRow(null, ++count, remove);
        rows.add(row);
        add.before(row.element);
        row.element.firstChild.focus();
    });
    return {
        element: h('div.editor', { role: 'group', 'aria-label': 'Headers' }, h('h3', 'Headers'), [...rows].map((row) => row.element), add),
        fields() {
            const list = [...rows].map((row) => row.fields());
            return list.includes(null) ? null : { headers: list };
        },
    };
}
