/* The ways in which typed text becomes a key or value. An encoding has
   - `name`: what the user chooses;
   - `read(record, part)`: the text that stands for exactly the part's bytes, or null;
   - `write(text, part)`: the part's fields in a request. It throws if it cannot read the text;
   - `schema`: if the node encodes, the schema as the registry returns it. */

import { api, get } from './api.js';
import { hexOfBytes, isReadable, numberOfBytes, numberType, textOfBytes } from './bytes.js';
import { indented } from './decoders.js';
import { bytesOf, decodedJSON, fieldsOfBytes } from './parts.js';
import { permissionsOn } from './permissions.js';
import { formats } from './registration.js';

// The registry waits long for a leader, and a topic can be written without it.
const patienceMilliseconds = 10000;

const reading = (convert) => (record, part) => {
    const bytes = bytesOf(record, part);
    return bytes && convert(bytes);
};

function writeHex(text, part) {
    const digits = text.replace(/\s+/g, '').replace(/^0x/i, '');
    if (/[^\da-f]/i.test(digits) || digits.length % 2) throw new Error('Write two hexadecimal digits for each byte, as in 00 ff.');
    return fieldsOfBytes(part, Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16)));
}

const integer = (name, bits) => ({
    name,
    read: reading((bytes) => 8 * bytes.length === bits ? numberOfBytes(bytes) : null),
    write(text, part) {
        const limit = 2n ** BigInt(bits - 1);
        if (!/^-?\d+$/.test(text.trim()) || BigInt(text) < -limit || BigInt(text) >= limit) {
            throw new Error(`Write a whole number from ${-limit} to ${limit - 1n}.`);
        }
        return writeHex(BigInt.asUintN(bits, BigInt(text)).toString(16).padStart(bits / 4, '0'), part);
    },
});

export const plainEncodings = {
    text: { name: 'Text', read: reading((bytes) => isReadable(bytes) ? textOfBytes(bytes) : null), write: (text, part) => ({ [part]: text }) },
    hex: { name: 'Hexadecimal', read: reading((bytes) => hexOfBytes(bytes).slice(2).replace(/..(?!$)/g, '$& ')), write: writeHex },
    long: integer('Long', 64),
    integer: integer('Integer', 32),
    none: { name: 'Null', read: (record, part) => bytesOf(record, part) ? null : '', write: (_, part) => ({ [part]: null }) },
};

// The plain encoding in which bytes are shown.
export function encodingOfBytes(bytes) {
    if (bytes === null) return 'none';
    if (numberOfBytes(bytes) !== null) return numberType(bytes).toLowerCase();
    return isReadable(bytes) ? 'text' : 'hex';
}

// Avro's references are written out, for the sample.
const lookUp = (path) => get(`${path}?format=resolved`, AbortSignal.timeout(patienceMilliseconds));

const schemaEncoding = (schema, title, selector, more) => ({
    name: `${formats[schema.schemaType ?? 'AVRO']}: ${title}`, schema, read: () => null,
    write: (text, part, message) => ({ [`${part}Json`]: text, [`${part}Schema`]: { ...selector, message } }),
    ...more,
});

async function encodingOfRecord(record, part, title) {
    const [{ schemaId, schemaGuid }, named] = [record[`${part}Decoded`], record[`${part}Schema`]];
    const schema = await lookUp(schemaGuid ? api`/schemas/guids/${schemaGuid}` : api`/schemas/ids/${schemaId}`);
    return schemaEncoding(schema, `schema ${schemaId ?? schemaGuid.slice(0, 8)}, ${title}`,
        schemaGuid ? named : { id: schemaId }, { message: named?.message });
}

// They tell how the topic's producers encode. A user who may only write goes by the subjects alone.
export async function newestRecords(topic) {
    if (!(await permissionsOn(topic))('Read', 'topic')) return [];
    const path = api`/api/v1/storage/topics/${topic}/records?order=newest&limit=10&decode=true&previewBytes=16`;
    return get(path, AbortSignal.timeout(patienceMilliseconds)).then((answer) => answer.records, () => []);
}

/* Resolves with { encodings, usual, problem } for the key or value of a record for a topic. `usual` names the encoding
   that the topic's consumers expect, if that is known. `original` is the record that is edited. */
export async function encodingsFor(topic, part, original, newest) {
    const isDecoded = (record) => record && decodedJSON(record, part) != null;
    const model = [original, ...newest].find(isDecoded);
    const subject = `${topic}-${part}`;
    const schemas = {};
    let problem = null;
    try {
        if (isDecoded(original)) {
            const own = await encodingOfRecord(original, part, 'as in the record');
            schemas.own = { ...own, read: (record) => indented(record[`${part}Decoded`].json) };
        }
        const latest = await lookUp(api`/subjects/${subject}/versions/latest`)
            .catch((error) => error.status === 404 ? null : Promise.reject(error));
        if (latest && latest.guid !== schemas.own?.schema.guid) {
            schemas.topic = schemaEncoding(latest, `${subject}, version ${latest.version}`,
                { subject, version: latest.version }, { message: model?.[`${part}Schema`]?.message });
        } else if (model && !schemas.own) {
            // Subjects can also be named after the type of a record.
            schemas.topic = await encodingOfRecord(model, part, 'as in the newest records');
        }
    } catch (error) {
        problem = error.message;
    }
    const seen = newest.map((record) => encodingOfBytes(bytesOf(record, part))).filter((name) => name !== 'none');
    const number = ['long', 'integer'].find((name) => seen.length > 0 && seen.every((one) => one === name));
    const usual = Object.keys(schemas)[0] ?? (problem ? null : number ?? 'text');
    return { encodings: { ...schemas, ...plainEncodings }, usual, problem };
}
