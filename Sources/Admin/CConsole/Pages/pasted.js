// Has the node decode values with a schema that the user has pasted.

import { post } from './api.js';
import { base64OfBytes } from './bytes.js';
import { numberedFields } from './wire.js';

// What follows a schema's ID or GUID; null if the bytes begin with neither.
function behindID(bytes) {
    const length = [5, 17][bytes[0]];
    return bytes.length >= length ? bytes.subarray(length) : null;
}

// No message begins like an ID, which would be its field 0. Without indexes it is the first one of the file.
function protobufPayload({ bytes, header }) {
    const indexes = header && behindID(header);
    return behindID(bytes) ?? Uint8Array.from([...(indexes?.length ? indexes : [0]), ...bytes]);
}

// People paste a message without the head of its file, or a file whose imports only declare options.
function protobufSource(text) {
    const code = text.replace(/("(?:[^"\\\n]|\\.)*")|\/\/.*|\/\*[\s\S]*?\*\//g, '$1');
    const tellsSyntax = /(^|;)\s*(syntax|edition)\s*=\s*["']|[{;]\s*(required|extensions)\s|[[,]\s*default\s*=/.test(code);
    const imports = [...code.matchAll(/\bimport\s+(?:\w+\s+)?["']([^"']+)/g)].map((match) => match[1]);
    return {
        schemaType: 'PROTOBUF', schema: tellsSyntax ? text : `syntax = "proto3"; ${text}`,
        references: imports.filter((name) => !/^(google\/(protobuf|type)|confluent)\//.test(name))
            .map((name) => ({ name, schema: '' })),
    };
}

async function send(source, payloads) {
    if (payloads.length === 0) return [];
    try {
        return (await post('/api/v1/schemas/decode', { ...source, payloads: payloads.map(base64OfBytes) })).results;
    } catch (error) {
        return payloads.map(() => ({ error: error.message }));
    }
}

// Avro data may begin like an ID without having one, so those that fail get a second attempt.
async function decodeAvro(values, schema) {
    const framed = values.map(({ bytes, header }) => header ? null : behindID(bytes));
    const results = await send({ schema }, values.map(({ bytes }, index) => framed[index] ?? bytes));
    const failed = [...values.keys()].filter((index) => framed[index] && results[index].error);
    const again = await send({ schema }, failed.map((index) => values[index].bytes));
    again.forEach((result, place) => { if (!result.error) results[failed[place]] = result; });
    return results;
}

// Resolves with { json } or { error } for each { bytes, header }. The header is the one that names a schema.
export async function decodePasted(values, kind, schema) {
    const isEmpty = schema.trim() === '';
    if (kind === 'avro') return isEmpty ? values.map(() => ({ error: 'Paste a schema.' })) : decodeAvro(values, schema);
    const payloads = values.map(protobufPayload);
    if (!isEmpty) return send(protobufSource(schema), payloads);
    return payloads.map((payload) => {
        try { return { json: numberedFields(payload) }; } catch (error) { return { error: error.message }; }
    });
}

// The previews of so many records fit into the body of one request.
const batchSize = 50;

// The values of listed records for one pasted schema, as far as they have arrived.
export function pastedPreviews({ kind, schema }, valueOf, arrived) {
    const results = new WeakMap();
    return {
        get: (record) => results.get(record),
        async request(records) {
            const missing = records.filter((record) => !results.has(record));
            for (const record of missing) results.set(record, null);
            while (missing.length > 0) {
                const batch = missing.splice(0, batchSize);
                const found = await decodePasted(batch.map(valueOf), kind, schema);
                batch.forEach((record, index) => results.set(record, found[index]));
                arrived();
            }
        },
    };
}
