// A value with the fields of a schema, for the user to fill in. Whether the result fits is for the node to say.

// Types that use each other several times would multiply a sample's size at each level.
const largestValueCount = 2000;
const uuid = '00000000-0000-0000-0000-000000000000';
const now = () => `${new Date().toISOString().slice(0, 19)}Z`;
const listOf = (item) => item === undefined ? [] : [item];

// Returns enter(type, make), which gives undefined for a type within itself, and once the sample is large.
function limiter() {
    const open = new Set();
    let count = 0;
    return (type, make) => {
        if (open.has(type) || ++count > largestValueCount) return undefined;
        open.add(type);
        const value = make();
        open.delete(type);
        return value;
    };
}

// MARK: Avro

function avroLogical(name) {
    if (name.startsWith('timestamp-')) return now();
    if (name.startsWith('local-timestamp-')) return now().slice(0, -1);
    if (name.startsWith('time-')) return '12:00:00';
    return new Map([['date', now().slice(0, 10)], ['decimal', '0'], ['uuid', uuid]]).get(name);
}

// Replaces the names of types by their definitions, and gives each type its label in a union.
function linkedAvro(type, space = '', named = new Map()) {
    const full = (name, within) => name.includes('.') || !within ? name : `${within}.${name}`;
    if (typeof type === 'string') return named.get(full(type, space)) ?? named.get(type) ?? { type, label: type };
    if (Array.isArray(type)) return { type: 'union', branches: type.map((one) => linkedAvro(one, space, named)) };
    const result = { ...type, label: type.type };
    if (['record', 'error', 'enum', 'fixed'].includes(type.type)) {
        result.label = full(type.name, type.namespace ?? space);
        named.set(result.label, result);
        const inner = result.label.split('.').slice(0, -1).join('.');
        result.fields = type.fields?.map((field) => [field.name, linkedAvro(field.type, inner, named)]);
    }
    if (type.type === 'array' || type.type === 'map') result.items = linkedAvro(type.items ?? type.values, space, named);
    return result;
}

const avroSample = (type, enter) => enter(type, () => {
    const logical = avroLogical(String(type.logicalType));
    if (logical) return logical;
    switch (type.type) {
    case 'record': case 'error':
        return Object.fromEntries(type.fields.map(([name, inner]) => [name, avroSample(inner, enter)]));
    case 'union': {
        const others = type.branches.filter((branch) => branch.type !== 'null');
        const value = (others[0] && avroSample(others[0], enter)) ?? null;
        return others.length > 1 && value !== null ? { [others[0].label]: value } : value;
    }
    case 'array': return listOf(avroSample(type.items, enter));
    case 'map': return { key: avroSample(type.items, enter) };
    case 'enum': return type.symbols[0];
    case 'bytes': case 'fixed': return `0x${'00'.repeat(Math.min(type.size ?? 0, 1024))}`;
    case 'string': return '';
    case 'boolean': return false;
    case 'null': return null;
    default: return 0;
    }
});

// MARK: JSON Schema

const jsonSample = (schema, root, enter) => enter(schema, () => {
    const inner = (part) => part ? jsonSample(part, root, enter) : undefined;
    const given = schema.const ?? schema.examples?.[0] ?? schema.default ?? schema.enum?.[0];
    if (given !== undefined) return given;
    if (schema.$ref) {
        const [file, ...steps] = schema.$ref.split('/');
        return file === '#' ? inner(steps.reduce((place, step) => place?.[step], root)) : {};
    }
    const parts = [...schema.allOf ?? [], ...listOf((schema.oneOf ?? schema.anyOf)?.find((one) => one.type !== 'null'))]
        .map(inner);
    switch ([schema.type].flat().find((type) => type !== 'null') ?? schema.type) {
    case 'array': return listOf(inner(schema.items));
    case 'string': return new Map([['date-time', now()], ['date', now().slice(0, 10)], ['uuid', uuid]]).get(schema.format) ?? '';
    case 'integer': case 'number': return schema.minimum ?? 0;
    case 'boolean': return false;
    case 'null': return null;
    default: {
        if (!schema.properties && parts.length === 1) return parts[0];
        const fields = Object.entries(schema.properties ?? {}).map(([name, part]) => [name, inner(part)]);
        return Object.fromEntries([...parts.flatMap((part) => Object.entries(part ?? {})), ...fields]);
    }
    }
});

// MARK: Protobuf

// The messages and enums of a file that the registry has accepted, by their full names.
function protobufTypes(text) {
    const code = text.replace(/"(?:[^"\\\n]|\\.)*"|\/\/.*/g, '');
    const types = new Map();
    const blocks = [{ name: code.match(/^package ([\w.]+)/m)?.[1] }];
    for (const [, statement, end] of `${code};`.matchAll(/([^{};]*)([{};])/g)) {
        const block = blocks.at(-1);
        const [kind, name] = statement.trim().split(/\s+/);
        const field = kind !== 'option'
            && statement.trim().match(/^(?:(repeated|optional|required) )?(map<.*>|[\w.]+) (\w+) = \d/);
        if (block.kind === 'enum' && /^\s*\w+ = /.test(statement)) block.first ??= kind;
        if (field) block.fields?.push({ isRepeated: field[1] === 'repeated', type: field[2], name: field[3] });
        // Only one of its fields can be set.
        if (field && block.kind === 'oneof') block.fields = null;
        if (end === '}') blocks.pop();
        if (end !== '{') continue;
        if (kind === 'message' || kind === 'enum') {
            blocks.push({ kind, name: block.name ? `${block.name}.${name}` : name, fields: [] });
            types.set(blocks.at(-1).name, blocks.at(-1));
        } else {
            blocks.push({ kind, fields: kind === 'oneof' ? block.fields : null });
        }
    }
    return types;
}

// Types of other files give null, which leaves a field unset.
function protobufSample(name, scope, types, enter) {
    if (/^([us]?int|s?fixed)(32|64)$|^(float|double)$/.test(name)) return 0;
    if (name === 'string' || name === 'bytes') return '';
    if (name === 'bool') return false;
    if (name.startsWith('map<')) return {};
    if (name.endsWith('google.protobuf.Timestamp')) return now();
    const outer = scope.split('.');
    const type = [...outer.map((_, index) => [...outer.slice(0, outer.length - index), name].join('.')), name.replace(/^\./, '')]
        .map((full) => types.get(full)).find(Boolean);
    if (type?.kind !== 'message') return type?.first ?? null;
    return enter(type, () => Object.fromEntries(type.fields.map((field) => {
        const value = enter(field, () => protobufSample(field.type, type.name, types, enter));
        return [field.name, field.isRepeated ? listOf(value ?? undefined) : value];
    })));
}

// MARK: Schemas as the registry returns them

export const messagesOf = ({ schemaType, schema }) => schemaType !== 'PROTOBUF' ? []
    : [...protobufTypes(schema).values()].filter(({ kind }) => kind === 'message').map(({ name }) => name);

export function sampleOf({ schemaType, schema }, message) {
    const text = (value) => JSON.stringify(value ?? null, null, 2);
    if (schemaType === 'PROTOBUF') return text(protobufSample(message, '', protobufTypes(schema), limiter()));
    const root = JSON.parse(schema);
    return text(schemaType === 'JSON' ? jsonSample(root, root, limiter()) : avroSample(linkedAvro(root), limiter()));
}
