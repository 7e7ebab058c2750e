// The dialog that checks a schema against a subject, and registers it.

import { api, post } from './api.js';
import { textOfFile } from './bytes.js';
import { button, confirm, data, dialog, field, h, note, options, refusal, show } from './elements.js';

export const formats = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' };

// Twice the registry's limit for a schema, because of UTF-16.
const largestFile = 2 << 20;

export const referenceLine = ({ name, subject, version }) => `${name}=${subject}:${version}`;

function parseReference(line) {
    const match = /^(.+?)=(.+):\s*(\d+|latest)$/.exec(line);
    if (!match) throw new Error(`Write the reference “${line}” as NAME=SUBJECT:VERSION.`);
    return { name: match[1].trim(), subject: match[2].trim(), version: match[3] === 'latest' ? -1 : Number(match[3]) };
}

// Null if neither the text nor the name of its file tells it.
function formatOf(text, fileName = '') {
    if (/\.proto$/i.test(fileName) || /^\s*(syntax\s*=|message\s+\w+\s*\{)/m.test(text)) return 'PROTOBUF';
    if (/\.avsc$/i.test(fileName)) return 'AVRO';
    if (/"\$schema"\s*:|"type"\s*:\s*"object"/.test(text)) return 'JSON';
    return /"type"\s*:\s*"(record|enum|fixed)"/.test(text) ? 'AVRO' : null;
}

// What the registry would do with a schema: { content, canRegister }.
async function check(subject, source) {
    const verdict = (canRegister, ...parts) => ({ canRegister, content: h('ul.notes', note(...parts)) });
    const known = await post(api`/subjects/${subject}`, source).catch((error) => {
        if (error.status !== 404) throw error;
    });
    if (known) return verdict(false, 'advice', `This is already version ${known.version}, with ID ${known.id}.`);
    const answer = await post(api`/compatibility/subjects/${subject}/versions?verbose=true`, source);
    return answer.is_compatible ? verdict(true, 'good', 'The schema is valid and compatible.')
        : verdict(false, 'error', 'The schema would be refused.', h('ul', answer.messages.map((one) => data(one, 'li'))));
}

/* `draft` fills the form, and has the fields of a version. Without `mayRegister` the dialog only checks. Resolves
   with the new version. */
export const schemaDialog = (draft, mayRegister) => dialog(`${mayRegister ? 'Register' : 'Check'} a schema`, (close) => {
    const subject = h('input', { required: true, value: draft.subject, placeholder: 'TOPIC-value', spellcheck: 'false' });
    const format = h('select', options(Object.entries(formats), draft.schemaType));
    const guessFormat = (fileName) => { format.value = formatOf(text.value, fileName) ?? format.value; };
    const text = h('textarea', {
        required: true, rows: 11, spellcheck: 'false', value: draft.schema, oninput: () => guessFormat() });
    const references = h('textarea', { rows: 2, spellcheck: 'false', placeholder: 'NAME=SUBJECT:VERSION, one in a line',
        value: draft.references?.map(referenceLine).join('\n') });
    const file = h('input', { type: 'file', onchange: () => readFile().catch(fail) });
    const result = h('div.failure', { role: 'status' });
    const fail = (error) => tell(refusal(error));

    function tell(content) {
        show(result, content);
        result.scrollIntoView({ block: 'nearest' });
    }

    async function readFile() {
        const [chosen] = file.files;
        if (!chosen) return;
        if (chosen.size > largestFile) throw new Error(`${chosen.name} is too large for a schema.`);
        text.value = textOfFile(new Uint8Array(await chosen.arrayBuffer()));
        guessFormat(chosen.name);
        // The same file may be chosen again after a correction.
        file.value = '';
    }

    async function submit(registers) {
        const name = subject.value === draft.subject ? draft.subject : subject.value.trim();
        const source = { schemaType: format.value, schema: text.value,
            references: references.value.split('\n').map((line) => line.trim()).filter(Boolean).map(parseReference) };
        const { content, canRegister } = await check(name, source);
        tell(content);
        if (!registers || !canRegister) return;
        let added = null;
        await confirm('Register this schema?', {
            action: 'Register',
            preview: () => h('p', 'It becomes the latest version of ', data(name), '. Later ones are checked against it.'),
            run: async () => { added = await post(api`/subjects/${name}/versions`, source); },
            done: () => `Registered as version ${added.version}, with ID ${added.id}.`,
        });
        if (added) close(added);
    }

    const preview = h('button.primary', 'Preview');
    const onsubmit = (event) => {
        event.preventDefault();
        submit(event.submitter === preview).catch(fail);
    };
    return h('form.fields', { onsubmit, oninput: () => show(result) },
        h('div.pair', field('Subject', subject), field('Format', format)), field('Schema', text),
        field('Or read it from a file', file), field('References', references), result,
        h('div.actions', button('Cancel', () => close()), h('button', 'Check'), mayRegister && preview));
});
