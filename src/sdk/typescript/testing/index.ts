// SPDX-License-Identifier: Apache-2.0
// Starts a real Nova KMS development node and agent for a test, under supervise.sh. It depends on
// no test runner.
import { type ChildProcess, spawn } from "node:child_process";
import * as fs from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import * as timers from "node:timers";
import { Client, connect } from "novakms";

export interface DevKmsOptions {
  /** The path of an application file, which may be bound to a production cluster. */
  app?: string;
  /** The node's settings, such as MASTER_SECRET_HEX or MAX_VALUE_SIZE. */
  settings?: Record<string, string | number | boolean>;
  /** The directory of nova-kms and novakms-agent; by default those of the packages, or the PATH. */
  programs?: string;
  /** For startup; one minute by default. */
  timeoutMs?: number;
}

/** A running development node and its agent, with a new master secret and an empty store. */
export interface DevKms {
  /** With `app`, a result of connect(). Otherwise it uses "nova-v2" and "quorum" by default. */
  readonly client: Client;
  /** For `connect({ socket })`, or as NOVAKMS_SOCKET of another program. */
  readonly socket: string;
  /** For `novakmsctl --dev-dir`. */
  readonly devDir: string;
  /** Returns what the programs have logged so far. It is empty after stop(). */
  log(): string;
  /** Closes the client, stops the programs and removes their directory. It may be called again. */
  stop(): Promise<void>;
}

const PACKAGES = {
  "nova-kms": "novakms-testing",
  "novakms-agent": `novakms-agent-linux-${process.arch === "arm64" ? "arm64" : "x64"}`,
};
const OPTIONS = ["app", "settings", "programs", "timeoutMs"];

function isProgram(path: string): boolean {
  try {
    fs.accessSync(path, fs.constants.X_OK);
    return fs.statSync(path).isFile();
  } catch {
    return false;
  }
}

function installedIn(name: keyof typeof PACKAGES): string[] {
  if (name === "nova-kms") return [join(__dirname, "bin")];
  try {
    return [join(dirname(require.resolve(`${PACKAGES[name]}/package.json`)), "bin")];
  } catch {
    return [];
  }
}

function find(name: keyof typeof PACKAGES, programs?: string): string {
  const folders = programs
    ? [programs]
    : [...installedIn(name), ...(process.env.PATH?.split(delimiter) ?? [])];
  const path = folders.map((folder) => resolve(folder, name)).find(isProgram);
  if (path) return path;
  if (programs) throw new Error(`${name} is not in ${programs}`);
  const platform = PACKAGES[name].endsWith("arm64") ? "linux-arm64" : "linux-x64";
  throw new Error(
    `${name} was not found. Only the ${platform} file of ${PACKAGES[name]} includes it: install that file, or build the program and put it on the PATH`,
  );
}

function supervise(dir: string, options: DevKmsOptions): ChildProcess {
  const programs = [find("nova-kms", options.programs), find("novakms-agent", options.programs)];
  const app = options.app === undefined ? [] : [resolve(options.app)];
  const script = fs.readFileSync(join(__dirname, "supervise.sh"), "utf8");
  const env: NodeJS.ProcessEnv = { PATH: process.env.PATH };
  for (const [name, value] of Object.entries(options.settings ?? {})) env[name] = `${value}`;
  const log = fs.openSync(join(dir, "log"), "a");
  try {
    return spawn("/bin/sh", ["-c", script, "novakms-testing", dir, ...programs, ...app], {
      env,
      stdio: ["pipe", "pipe", log],
      detached: true,
    });
  } finally {
    fs.closeSync(log);
  }
}

const { setTimeout, clearTimeout } = timers; // A test may replace them with a fake clock's.

function readSocket(child: ChildProcess, timeoutMs: number): Promise<string> {
  let timer: NodeJS.Timeout;
  return new Promise<string>((done, fail) => {
    let output = "";
    timer = setTimeout(() => fail(new Error(`no keys within ${timeoutMs} ms`)), timeoutMs);
    child.on("error", fail);
    child.stdout?.setEncoding("utf8");
    child.stdout?.on("end", () => fail(new Error("a program exited")));
    child.stdout?.on("data", (data) => {
      output += data;
      if (output.endsWith("\n")) done(output.slice(0, -1));
    });
  }).finally(() => clearTimeout(timer));
}

/**
 * Starts a node and an agent, and resolves when keys are available. If they do not start, the
 * error includes their log. They get a temporary directory, free ports and a private socket, and
 * none of this process's environment. They stop at stop(), or when this process exits or dies.
 */
export async function startKms(options: DevKmsOptions = {}): Promise<DevKms> {
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (unknown) throw new TypeError(`unknown option ${unknown}: there are ${OPTIONS.join(", ")}`);
  const dir = fs.mkdtempSync(resolve(tmpdir(), "novakms-test-"));
  const logPath = join(dir, "log");
  const log = () => (fs.existsSync(logPath) ? fs.readFileSync(logPath, "utf8") : "");
  let child: ChildProcess | undefined;
  let client: Client | undefined;
  let exited: Promise<unknown> | undefined;
  const stop = async () => {
    client?.close();
    child?.ref();
    child?.stdin?.destroy();
    await exited;
    fs.rmSync(dir, { recursive: true, force: true });
  };
  try {
    child = supervise(dir, options);
    exited = new Promise((done) => child?.on("exit", done).on("error", done));
    const socket = await readSocket(child, options.timeoutMs ?? 60_000);
    // A missing stop() must not keep the test process alive.
    for (const handle of [child, child.stdin as Socket, child.stdout as Socket]) handle.unref();
    client =
      options.app === undefined
        ? new Client({ socket, kdf: "nova-v2", durability: "quorum" })
        : await connect({ socket });
    return { client, socket, devDir: join(dir, "kms"), log, stop };
  } catch (error) {
    const why = `${(error as Error).message}\n${log()}`;
    await stop();
    throw new Error(`the development node and agent did not start: ${why}`);
  }
}

/**
 * Runs `work` with a node and an agent of its own, and stops them afterwards. If `work` fails, the
 * programs' log goes to standard error.
 */
export async function withKms<T>(
  work: (kms: Client, dev: DevKms) => T | Promise<T>,
  options?: DevKmsOptions,
): Promise<T> {
  const dev = await startKms(options);
  try {
    return await work(dev.client, dev);
  } catch (error) {
    console.error(`the log of nova-kms and novakms-agent:\n${dev.log()}`);
    throw error;
  } finally {
    await dev.stop();
  }
}
