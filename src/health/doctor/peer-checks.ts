import { stat } from 'node:fs/promises';
import { messageOf } from '../../base/errors/agent-error.ts';
import { readPemFile } from '../../base/files/input-file.ts';
import { shellWord } from '../../base/text/shell-word.ts';
import type { Clock } from '../../base/time/clock.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { membersInContainers } from '../../host/supervisor-kinds/find-host-etcd.ts';
import type { ClockSample } from '../assessment/members/clock-offset.ts';
import { checkCertificate } from './checks/certificate.ts';
import { fail, ok, skipped, warn, withSubject, type Check } from './checks/check.ts';
import { checkClock, checkMembers, checkPeers } from './checks/peers.ts';
import type { CheckGroup, DoctorContext, RunningAgent } from './context.ts';
import { readCertificate } from './read-certificate.ts';

/** Checks of the links to the other agents. */
export function peerSteps(context: DoctorContext): CheckGroup[] {
  const { agent, config, release, clock } = context;
  const why = 'only a running agent has links to peers';
  return [
    { ids: ['mesh.certificate'], run: async () => [await identityCheck(context)] },
    {
      ids: ['mesh.peer'],
      run: () =>
        Promise.resolve(
          agent === undefined
            ? [skipped('mesh.peer', why)]
            : checkPeers(agent.links(), release, clock.now(), config.mesh.tls?.isPinned),
        ),
    },
    {
      ids: ['mesh.members'],
      run: async (signal) => [
        agent === undefined ? skipped('mesh.members', why) : await memberCheck(context, agent, signal),
      ],
    },
    {
      ids: ['mesh.clock'],
      run: async (signal) =>
        agent === undefined ? [skipped('mesh.clock', why)] : await clockChecks(agent, clock, signal),
    },
  ];
}

/** Checks the certificate or the shared secret that identifies this agent to its peers. */
async function identityCheck({ config, clock }: DoctorContext): Promise<Check> {
  const id = 'mesh.certificate';
  const { tls, secretFile } = config.mesh;
  if (tls !== undefined) {
    const facts = await readCertificate({ ...tls, read: readPemFile }, config.agent.name);
    const uses = ['server', 'client'] as const;
    return checkCertificate(facts, { id, name: config.agent.name, uses, chain: true, nowMs: clock.now() });
  }
  if (secretFile === undefined) return skipped(id, 'no peers are configured');
  try {
    const { mode, size } = await stat(secretFile);
    if (size < 16)
      return fail(
        id,
        `the secret in ${secretFile} is too short: ${size} bytes, 16 are required`,
        'Create a new secret file and copy it to all hosts.',
      );
    const found = `the agents use the shared secret in ${secretFile}, without TLS`;
    return (mode & 0o007) === 0
      ? ok(id, found)
      : warn(
          id,
          `every user on this host can read the secret in ${secretFile}`,
          `Run \`chmod 600 ${shellWord(secretFile)}\`.`,
        );
  } catch (error) {
    return fail(
      id,
      messageOf(error),
      'Copy the secret file from another host to the path in `mesh.secretFile`.',
    );
  }
}

async function memberCheck(
  { config, etcd, parseYaml }: DoctorContext,
  { peerMembers }: RunningAgent,
  signal: AbortSignal,
): Promise<Check> {
  const { peers, tls } = config.mesh;
  try {
    const [{ clusterId, memberId }, { members }] = [await etcd.status(signal), await etcd.members(signal)];
    const { container, controlsEtcd, systemctl } = configuredKind(config);
    const mayBeAlone = container !== undefined && !controlsEtcd && peers.length === 0;
    if (
      mayBeAlone &&
      (await membersInContainers(members, { parseYaml, systemctl, signal })).length === members.length
    )
      return ok('mesh.members', 'all members of etcd run in containers of this host');
    return checkMembers({
      clusterId,
      members,
      ownMemberId: memberId,
      memberOfPeer: new Map(peers.map(({ name }) => [name, peerMembers[name]])),
      usesTokens: tls?.isPinned === true,
    });
  } catch (error) {
    signal.throwIfAborted();
    return skipped('mesh.members', `etcd did not return its members: ${messageOf(error)}`);
  }
}

const SAMPLES = 3;

async function clockChecks(agent: RunningAgent, clock: Clock, signal: AbortSignal): Promise<Check[]> {
  const connected = agent.links().filter(({ state }) => state === 'connected');
  if (connected.length === 0) return [skipped('mesh.clock', 'no peer is connected')];
  return await Promise.all(connected.map(({ peer }) => clockCheck(peer, { agent, clock, signal })));
}

interface ClockRequest {
  readonly agent: RunningAgent;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

async function clockCheck(peer: string, { agent, clock, signal }: ClockRequest): Promise<Check> {
  const samples: ClockSample[] = [];
  try {
    for (let sample = 0; sample < SAMPLES; sample += 1) {
      const sentAtMs = clock.now();
      const peerTimeMs = await agent.clockOf(peer, signal);
      samples.push({ sentAtMs, peerTimeMs, receivedAtMs: clock.now() });
    }
    return checkClock(peer, samples);
  } catch (error) {
    // A peer with an older release does not have this method.
    return withSubject(peer, skipped('mesh.clock', `${peer} did not return its time: ${messageOf(error)}`));
  }
}
