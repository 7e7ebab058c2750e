// SCRAM users: their mechanisms, new passwords, and deletion.

import { api, call, get, post, user as ownName } from './api.js';
import { confirm, data, field, h, options, tag } from './elements.js';
import { changeForm, listPage } from './lists.js';
import { count } from './text.js';

const path = '/api/v1/users';
const mechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512'];

export const usersPage = (view) => listPage(view, {
    title: 'Users', path, sortedBy: 0, changesNeed: 'Alter',
    description: 'SCRAM credentials stored in the cluster. PLAIN, OAuth and certificate users are not listed.',
    empty: 'There are no SCRAM users yet.',
    rows: (answer) => answer.users, name: (user) => user.name,
    create: ['Create user', createUser],
    columns: [
        { name: 'User', order: (user) => user.name, cell: (user) => data(user.name) },
        { name: 'Mechanisms', className: 'bare',
            cell: (user) => user.credentials.map((one) => [tag(one.mechanism), ' ']) },
        { name: 'Iterations', isNumber: true, isMinor: true,
            cell: (user) => [...new Set(user.credentials.map((one) => count(one.iterations)))].join(' / ') },
    ],
    actions: (user) => [['Set password', () => setPassword(user)], ['Delete', () => deleteUser(user)]],
});

const passwordInput = () => h('input', { type: 'password', autocomplete: 'new-password', required: true });
const ownAccountWarning = (name) => name === ownName() && h('p', h('strong', 'You are signed in as this user.'));

function createUser() {
    const [name, password] = [h('input', { required: true, autocomplete: 'off' }), passwordInput()];
    const mechanism = h('select', options([['', mechanisms.join(' and ')], ...mechanisms.map((one) => [one, one])]));
    const fields = [field('Name', name), field('Password', password), field('Mechanism', mechanism)];
    return changeForm('Create a user', fields, () => ({
        action: 'Create user', done: 'The user is created.',
        preview: async () => ({
            // The route would replace the password of an existing user.
            obstacle: (await get(path)).users.some((user) => user.name === name.value)
                && 'This user exists already. Use “Set password” to change it.',
            content: h('p', data(name.value, 'strong'), ` can log in with ${mechanism.selectedOptions[0].text}. `,
                'ACLs refer to the user as ', data(`User:${name.value}`, 'code'), '.'),
        }),
        run: () => post(path, { name: name.value, password: password.value, mechanism: mechanism.value || undefined }),
    }));
}

function setPassword({ name, credentials }) {
    const password = passwordInput();
    const iterations = Math.max(...credentials.map((one) => one.iterations));
    return changeForm(`Set the password of ${name}`, field('New password', password), () => ({
        action: 'Set password', done: 'The password is changed.',
        preview: () => [h('p', 'Clients of ', data(name, 'strong'), ' need the new password at their next login.'),
            ownAccountWarning(name)],
        run: () => post(path, { name, password: password.value, iterations }),
    }));
}

const deleteUser = ({ name }) => confirm('Delete a user?', {
    action: 'Delete user', isDangerous: true, done: 'The user is deleted.',
    preview: () => [h('p', data(name, 'strong'), ' can no longer log in with SCRAM. The user’s ACLs and quotas remain.'),
        ownAccountWarning(name)],
    run: () => call('DELETE', api`/api/v1/users/${name}`),
});
