// Access control entries: who may do what with which resource.

import { post } from './api.js';
import { confirm, data, field, h, note, options, tag } from './elements.js';
import { changeForm, listPage } from './lists.js';

// The operations that have a meaning for each resource type, besides All.
const operations = {
    Topic: ['Read', 'Write', 'Describe', 'Create', 'Delete', 'Alter', 'DescribeConfigs', 'AlterConfigs'],
    Group: ['Read', 'Describe', 'Delete', 'DescribeConfigs', 'AlterConfigs'],
    Cluster: ['Describe', 'Create', 'Alter', 'DescribeConfigs', 'AlterConfigs', 'ClusterAction', 'IdempotentWrite'],
    TransactionalId: ['Write', 'Describe', 'TwoPhaseCommit'],
    DelegationToken: ['Describe'],
    User: ['CreateTokens', 'DescribeTokens'],
};

function resourceText({ resourceType, resourceName, patternType }) {
    if (resourceType === 'Cluster') return 'the cluster';
    if (patternType === 'Prefixed') return `every ${resourceType} that begins with ${resourceName}`;
    return resourceName === '*' ? `every ${resourceType}` : `${resourceType} ${resourceName}`;
}

const ruleText = (acl) => `${acl.permission} ${acl.principal} ${acl.operation} on ${resourceText(acl)}, `
    + `from ${acl.host === '*' ? 'any host' : acl.host}`;

export const aclsPage = (view) => listPage(view, {
    title: 'ACLs', path: '/api/v1/acls', sortedBy: 0, changesNeed: 'Alter',
    description: 'Who may do what. Deny wins over Allow, and super users are not checked.',
    empty: 'There are no ACLs.',
    rows: (answer) => answer.acls, name: ruleText,
    notes: (answer) => !answer.isEnforced && note('advice', 'Authorization is off: every client may do everything.',
        'To use ACLs, set authorizer.class.name and super.users on all nodes, and restart them.'),
    create: ['Create ACL', createACL], canCreate: (answer) => answer.isEnforced,
    columns: [
        { name: 'Principal', order: (acl) => acl.principal, cell: (acl) => data(acl.principal) },
        { name: 'Permission', className: 'bare', order: (acl) => acl.permission,
            cell: (acl) => tag(acl.permission, acl.permission === 'Allow' ? 'good' : 'error') },
        { name: 'Operation', className: 'bare', order: (acl) => acl.operation, cell: (acl) => acl.operation },
        { name: 'Resource', className: 'bare', order: (acl) => `${acl.resourceType} ${acl.resourceName}`,
            cell: (acl) => [h('span.quiet', acl.resourceType), ' ', data(acl.resourceName, 'code'),
                acl.patternType === 'Prefixed' && [' ', tag('prefixed')]] },
        { name: 'Host', order: (acl) => acl.host, cell: (acl) => data(acl.host) },
    ],
    actions: (acl) => [['Delete', () => deleteACL(acl)]],
});

const choices = (names) => options(names.map((name) => [name, name]));

function createACL() {
    const inputs = {
        principal: h('input', { required: true, placeholder: 'User:alice', pattern: '[^:]+:.+',
            title: 'a type and a name, as in User:alice or User:*' }),
        host: h('input', { required: true, value: '*' }),
        resourceType: h('select', choices(Object.keys(operations))),
        patternType: h('select', choices(['Literal', 'Prefixed'])),
        resourceName: h('input', { required: true, placeholder: '* for all' }),
        operation: h('select'),
        permission: h('select', choices(['Allow', 'Deny'])),
    };
    inputs.resourceType.onchange = () => {
        const type = inputs.resourceType.value;
        inputs.operation.replaceChildren(...choices([...operations[type], 'All']));
        inputs.resourceName.disabled = inputs.patternType.disabled = type === 'Cluster';
    };
    inputs.resourceType.onchange();
    return changeForm('Create an ACL', [
        h('div.pair', field('Principal', inputs.principal), field('Host', inputs.host)),
        h('div.pair', field('Resource type', inputs.resourceType), field('Pattern type', inputs.patternType)),
        field('Resource name', inputs.resourceName),
        h('div.pair', field('Operation', inputs.operation), field('Permission', inputs.permission)),
    ], () => {
        const acl = Object.fromEntries(Object.entries(inputs)
            .filter(([, input]) => !input.disabled).map(([name, input]) => [name, input.value]));
        return {
            action: 'Create ACL', isDangerous: acl.permission === 'Deny', done: 'The ACL is created.',
            preview: () => [h('p', data(`${ruleText(acl)}.`)), h('p.quiet', 'It applies to connected clients at once.')],
            run: () => post('/api/v1/acls', acl),
        };
    });
}

const deleteACL = (acl) => confirm('Delete an ACL?', {
    action: 'Delete ACL', isDangerous: true, done: 'The ACL is deleted.',
    preview: () => [h('p', data(`${ruleText(acl)}.`)), h('p.quiet', acl.permission === 'Allow'
        ? 'Clients that depend on this entry are refused at once.' : 'Entries that allow this take effect at once.')],
    run: () => post('/api/v1/acls/delete', acl),
});
