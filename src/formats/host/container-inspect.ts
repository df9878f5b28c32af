import * as z from 'zod';

const words = z
  .array(z.string())
  .nullish()
  .transform((list) => list ?? []);

/** What Docker and Podman both report, in their API and with `container inspect`. */
export const containerFacts = z.object({
  Name: z.string().transform((name) => name.replace(/^\//, '')),
  Image: z
    .string()
    .regex(/^(sha256:)?[0-9a-f]{64}$/)
    .transform((id) => id.slice(-64)),
  Path: z.string(),
  Args: words,
  State: z.object({ Status: z.string(), Pid: z.int(), ExitCode: z.int(), StartedAt: z.string() }),
  Config: z.object({
    Env: words,
    User: z.string(),
    WorkingDir: z.string(),
    Tty: z.boolean().optional(),
    Labels: z.record(z.string(), z.string()).nullish(),
  }),
  Mounts: z.array(z.object({ Type: z.string(), Source: z.string(), Destination: z.string() })).nullish(),
  HostConfig: z.object({
    NetworkMode: z.string(),
    AutoRemove: z.boolean(),
    RestartPolicy: z.object({ Name: z.string() }),
    PortBindings: z
      .record(z.string(), z.array(z.object({ HostIp: z.string(), HostPort: z.string() })).nullable())
      .nullish(),
  }),
  NetworkSettings: z.object({
    Networks: z.record(z.string(), z.object({ IPAddress: z.string() })).nullish(),
  }),
});
export type ContainerFacts = z.output<typeof containerFacts>;
