import { open } from 'node:fs/promises';

const HEAD_BYTES = 64 * 1024;
/** All arguments, in the languages of start scripts. */
const ALL_ARGUMENTS = /\$[@*]|\$\{[@*]|sys\.argv|@ARGV/;

/**
 * Reports whether a program can receive more arguments. A start script that ignores its arguments starts etcd with its
 * own settings, even if it is called with `--version`. A file that cannot be read passes them: the caller finds out when
 * it runs the program.
 */
export async function passesArguments(program: string): Promise<boolean> {
  const script = await readScript(program);
  return script === undefined || ALL_ARGUMENTS.test(script);
}

/** Returns the beginning of a script. `undefined` for another program, and for a file that cannot be read. */
export async function readScript(program: string): Promise<string | undefined> {
  const text = await readHead(program).catch(() => '');
  return text.startsWith('#!') ? text : undefined;
}

async function readHead(path: string): Promise<string> {
  const file = await open(path, 'r');
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0);
    return buffer.toString('latin1', 0, bytesRead);
  } finally {
    await file.close();
  }
}
