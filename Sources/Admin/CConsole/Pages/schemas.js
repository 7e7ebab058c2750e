// The schema registry: subjects, their versions, and the schema of an ID.

import { api, query } from './api.js';
import { comparison } from './comparison.js';
import { indented } from './decoders.js';
import { button, data, field, figures, h, link, options, refusal, show, table } from './elements.js';
import { coloured } from './json.js';
import { formats, referenceLine, schemaDialog } from './registration.js';

const subjectPath = (subject, parameters = {}) => api`#/schemas/${subject}` + query(parameters);
const crumbs = () => h('p.crumbs', h('a', { href: '#/schemas' }, 'Schemas'));
const useColumns = [
    { name: 'Subject', cell: ({ subject, version }) => link(subjectPath(subject, { version }), subject) },
    { name: 'Version', isNumber: true, cell: (use) => use.version },
];

// A link to the schema that a decoded key or value names.
export const schemaLink = ({ schemaId, schemaGuid }) =>
    link(`#/schemas${query({ id: schemaId, guid: schemaGuid })}`, `Schema ${schemaId ?? schemaGuid}`);

// The registry stores JSON in one line, and Protobuf as a formatted file.
function textOf({ schema }) {
    try { return indented(schema); } catch { return schema.trimEnd(); }
}

const contractOf = ({ metadata, ruleSet }) => (metadata || ruleSet) && JSON.stringify({ metadata, ruleSet }, null, 2);

// All in which two versions can differ.
const comparedText = (version) => [
    ...(version.references ?? []).map((one) => `reference ${referenceLine(one)}`), textOf(version), contractOf(version),
].filter(Boolean).join('\n');

function schemaDetails(found) {
    const block = (text) => h('pre.schema', { tabindex: 0 }, coloured(text));
    const contract = contractOf(found);
    return [
        block(textOf(found)), h('p.quiet', 'GUID ', h('code', found.guid)),
        found.references && [h('h2', 'References'),
            table([{ name: 'Name', cell: (one) => data(one.name) }, ...useColumns], found.references, { label: 'References' })],
        contract && [h('h2', 'Metadata and rules'), block(contract)],
    ];
}

function registerButton(view, draft) {
    // The dialog takes any subject, and the registry names a permission that is missing for it.
    const mayRegister = view.may('Write', 'someTopic');
    return button(mayRegister ? 'Register schema' : 'Check schema', async () => {
        const added = await schemaDialog(draft(), mayRegister);
        if (added) location.hash = subjectPath(added.subject, { version: added.version });
    }, { class: 'primary' });
}

const reportTo = (view) => (error) => { if (error.name !== 'AbortError') show(view.failure, refusal(error)); };

export function schemasPage(view) {
    if (view.parameters.has('id') || view.parameters.has('guid')) return showID(view).catch(reportTo(view));
    const search = h('input', { type: 'search', placeholder: 'Filter', 'aria-label': 'Filter', oninput: draw });
    const content = h('section');
    view.element.append(
        h('div', h('div.title', h('h1', 'Schemas'), h('div.actions', registerButton(view, () => ({})))),
            h('p.quiet', 'A subject holds the versions of a schema. That of a topic’s values is usually TOPIC-value.')),
        h('div.bar', h('label.filter', search)), content);
    // Versions come with their whole text, so only those of the rows that are shown are fetched.
    const [state, latest, asked] = [{}, new Map(), new Set()];
    let subjects = null;

    async function draw() {
        if (!subjects) return;
        show(content, table([
            { name: 'Subject', cell: (name) => link(subjectPath(name), name) },
            { name: 'Format', cell: (name) => formats[latest.get(name)?.schemaType] },
            { name: 'Latest version', isNumber: true, cell: (name) => latest.get(name)?.version },
            { name: 'ID', isNumber: true, cell: (name) => latest.get(name)?.id },
        ], subjects.filter((name) => name.toLowerCase().includes(search.value.toLowerCase())), {
            label: 'Subjects', state, changed: draw,
            empty: subjects.length ? 'Nothing matches the filter.' : 'There are no schemas that you may see.',
        }));
        const missing = state.rows.filter((name) => !asked.has(name));
        if (missing.length === 0) return;
        await Promise.allSettled(missing.map(async (name) => {
            asked.add(name);
            latest.set(name, await view.get(api`/subjects/${name}/versions/latest`));
        }));
        await draw();
    }

    view.every(30, async () => {
        subjects = await view.get('/subjects');
        asked.clear();
        await draw();
    });
}

// Records name a schema, which may be in several subjects, or only in deleted versions.
async function showID(view) {
    const { id, guid } = Object.fromEntries(view.parameters);
    view.element.append(h('div', crumbs(), h('h1', data(`Schema ${id ?? guid}`))));
    const found = await view.get(id ? api`/schemas/ids/${id}` : api`/schemas/guids/${guid}`);
    const uses = await view.get(api`/schemas/ids/${found.id}/versions`);
    view.element.append(h('section',
        table(useColumns, uses, { label: 'Subjects', empty: 'Its versions are deleted, or you may not see them.' }),
        h('h2', formats[found.schemaType]), schemaDetails(found)));
}

export function subjectPage(view) {
    const [subject] = view.parts;
    const actions = h('div.actions');
    view.title(subject);
    view.element.append(h('div', crumbs(), h('div.title', h('h1', data(subject)), actions)));
    showSubject(view, subject, actions).catch(reportTo(view));
}

async function showSubject(view, subject, actions) {
    const read = (number) => view.get(api`/subjects/${subject}/versions/${number}`);
    let shown = await read(view.parameters.get('version') ?? 'latest');
    // A user may see a version that another schema refers to, and nothing else of its subject.
    const ifAllowed = (path) => view.get(path).catch((error) => { if (error.status !== 403) throw error; });
    const [numbers = [shown.version], settings] = await Promise.all([
        ifAllowed(api`/subjects/${subject}/versions`), ifAllowed(api`/config/${subject}?defaultToGlobal=true`)]);
    const choices = numbers.map((number) => [number, `Version ${number}`]).reverse();
    const version = h('select', options(choices, shown.version));
    const other = h('select', options([['', 'Nothing'], ...choices], view.parameters.get('compare')));
    const address = () => subjectPath(subject, { version: version.value, compare: other.value });
    const [summary, content] = [h('div'), h('section')];

    async function draw() {
        const wanted = address();
        const [found, base] = await Promise.all([read(version.value), other.value && read(other.value)]);
        if (wanted !== address()) return;
        shown = found;
        show(view.failure);
        show(summary, figures([['Format', formats[found.schemaType]], ['Schema ID', found.id],
            settings && ['Versions', numbers.length], settings && ['Compatibility', settings.compatibilityLevel]]));
        show(content, !base ? schemaDetails(found) : [h('h2', `From version ${base.version} to version ${found.version}`),
            comparison(comparedText(base), comparedText(found))]);
    }

    version.onchange = other.onchange = () => {
        history.replaceState(null, '', address());
        draw().catch(reportTo(view));
    };
    await draw();
    actions.append(registerButton(view, () => ({ ...shown, schema: textOf(shown) })));
    view.element.append(summary,
        h('div.bar', field('Show', version), numbers.length > 1 && field('Compare with', other)), content);
}
