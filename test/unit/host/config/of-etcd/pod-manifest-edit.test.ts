import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import {
  withClusterState,
  withStartAnnotation,
} from '../../../../../src/host/config/of-etcd/pod-manifest-edit.ts';

const FLAG = '--initial-cluster-state';
const VARIABLE = 'ETCD_INITIAL_CLUSTER_STATE';

const KUBEADM = `# Ask Ana before you change this.
kind: Pod
metadata:
  annotations:
    kubeadm.kubernetes.io/etcd.advertise-client-urls: https://10.0.0.1:2379
  name: etcd
spec:
  containers:
  - command:
    - etcd
    - --name=h1   # not the host name
    name: etcd
  volumes:
  - secret: {defaultMode: 0644}
`;

function edit(text: string, mark = 'one'): string {
  return withStartAnnotation(withClusterState(text, 'etcd', 'existing'), mark);
}

function podWith(container: string): string {
  return `metadata:\n  name: etcd\nspec:\n  containers:\n  - {name: side, command: [etcd, ${FLAG}=new]}\n  - name: etcd\n${container.replaceAll(/^/gm, '    ')}\n`;
}

describe('the changes to a manifest', () => {
  test.each(['\n', '\r\n'])('add two lines that end with %j, and leave all other bytes', (end) => {
    const expected = KUBEADM.replace('    kubeadm.', '    etcd-lifeboat/start: "one"\n$&').replace(
      '    - --name',
      `    - ${FLAG}=existing\n$&`,
    );
    expect(edit(KUBEADM.replaceAll('\n', end))).toBe(expected.replaceAll('\n', end));
  });

  test('replace only the mark at the next start', () => {
    expect(edit(edit(KUBEADM), 'two')).toBe(edit(KUBEADM, 'two'));
  });

  test.each([0, 2])('keep JSON with an indent of %i valid', (indent) => {
    const pod = {
      metadata: { name: 'etcd' },
      spec: { containers: [{ name: 'etcd', command: ['etcd', '--name=a'] }] },
    };
    expect(JSON.parse(edit(edit(JSON.stringify(pod, undefined, indent)), 'two'))).toEqual({
      metadata: { name: 'etcd', annotations: { 'etcd-lifeboat/start': 'two' } },
      spec: { containers: [{ name: 'etcd', command: ['etcd', `${FLAG}=existing`, '--name=a'] }] },
    });
  });

  test.each(['annotations:', 'annotations: null', 'annotations: {}', 'annotations: # none'])(
    'fill `%s`',
    (line) => {
      const text = withStartAnnotation(`metadata:\n  ${line}\n  name: etcd\n`, 'one');
      expect(parse(text)).toEqual({
        metadata: { name: 'etcd', annotations: { 'etcd-lifeboat/start': 'one' } },
      });
    },
  );

  const variable = { name: VARIABLE, value: 'existing' };
  test.each([
    [`command: [etcd, '${FLAG}=new']`, { command: ['etcd', `${FLAG}=existing`] }],
    [`command:\n- etcd\n- ${FLAG}\n- new`, { command: ['etcd', FLAG, 'existing'] }],
    [
      `command: [etcd, ${FLAG}=new]\nargs: [${FLAG.slice(1)}=new]`,
      { command: ['etcd', `${FLAG}=existing`], args: [`${FLAG.slice(1)}=existing`] },
    ],
    [
      'command: [/bin/etcd]\nargs:\n  - --name\n  - a',
      { command: ['/bin/etcd'], args: [`${FLAG}=existing`, '--name', 'a'] },
    ],
    ['args: [--name=a]', { args: [`${FLAG}=existing`, '--name=a'] }],
    [
      `command: [etcd, --name=a]\nenv:\n- name: ${VARIABLE}\n  value: new\nimage: i`,
      { command: ['etcd', '--name=a'], env: [variable], image: 'i' },
    ],
    ['command: [sh, -c, exec /bin/etcd]', { command: ['sh', '-c', 'exec /bin/etcd'], env: [variable] }],
    [
      'command: [etcd]\nenv:\n- name: A\n  value: b',
      { command: ['etcd'], env: [variable, { name: 'A', value: 'b' }] },
    ],
    [
      `command:\n- sh\n- -c\n- |\n  etcd \\\n    ${FLAG} new\nimage: i`,
      { command: ['sh', '-c', `etcd \\\n  ${FLAG} existing\n`], image: 'i' },
    ],
  ])('set the state of the cluster in %j, and leave a sidecar alone', (container, expected) => {
    const { spec } = parse(edit(edit(podWith(container)))) as { spec: unknown };
    expect(spec).toEqual({
      containers: [
        { name: 'side', command: ['etcd', `${FLAG}=new`] },
        { name: 'etcd', ...expected },
      ],
    });
  });

  test.each([
    ['metadata: [', /flow sequence/i],
    ['metadata: {}\nspec: {containers: []}', /no container etcd/],
    [podWith('x: &words [etcd]\ncommand: *words'), /command is no plain list/],
  ])('are refused for %j', (text, reason) => {
    expect(() => edit(text)).toThrow(reason);
  });
});
