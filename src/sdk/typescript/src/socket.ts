// SPDX-License-Identifier: Apache-2.0
// Checks the agent's socket, and explains why a connection to it failed.
import { lstatSync } from "node:fs";
import { connect } from "node:net";
import { dirname } from "node:path";
import { KmsError } from "./errors";

const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;
const PATH_BYTES_MAX = 107; // Of sun_path, without its NUL. Node would truncate a longer path.
const FRAME_HEAD_BYTES = 9; // RFC 9113, 4.1: three bytes of length, then the type.
const GOAWAY_TYPE = 7;
const REFUSED_STREAM = 7;
const GOAWAY_CODE_AT = FRAME_HEAD_BYTES + 4;
const GOAWAY_TEXT_AT = FRAME_HEAD_BYTES + 8;
const USE_OWN_SOCKET = "set NOVAKMS_SOCKET to the socket of your own novakms-agent";

function impossiblePath(path: string, why: string): KmsError {
  return new KmsError("INVALID_ARGUMENT", `${path} cannot be a socket (${why}): ${USE_OWN_SOCKET}`);
}

function wrongUser(path: string, why: string): KmsError {
  const advice = "novakms-agent serves only its own user and root, so start it as this user";
  return new KmsError(
    "PERMISSION_DENIED",
    `this process runs as user ${process.geteuid?.()} and may not use ${path} (${why}): ${advice}`,
  );
}

export function connectError(path: string, why: string): KmsError {
  if (["EACCES", "EPERM"].includes(why)) return wrongUser(path, why);
  if (["ENOTDIR", "ELOOP", "EPROTOTYPE"].includes(why)) return impossiblePath(path, why);
  if (["ENOENT", "ECONNREFUSED"].includes(why)) {
    const isPackaged = process.platform === "linux" && ["x64", "arm64"].includes(process.arch);
    const hint = isPackaged
      ? ""
      : "; it is packaged only for x86-64 and 64-bit ARM Linux, so build it from source";
    return new KmsError(
      "UNAVAILABLE",
      `no agent answers at ${path} (${why}${hint}): start this program as \`novakms-agent [OPTIONS] -- COMMAND\``,
    );
  }
  const cause = why === "EAGAIN" ? "too many connections wait for the agent to accept them" : why;
  return new KmsError("UNAVAILABLE", `cannot connect to ${path} (${cause})`);
}

/** Returns the owner of the socket or its directory, if no other user can have replaced it. */
function checkFile(path: string, at: string): number {
  let why: string;
  try {
    // Without bigint, the result stays in a buffer that Node's module loader reads. If it describes a
    // socket, later imports do not resolve symbolic links, which breaks packages that pnpm installed.
    const file = lstatSync(at, { bigint: true });
    const [uid, mode] = [Number(file.uid), Number(file.mode)];
    if (uid !== 0 && uid !== process.geteuid?.()) {
      why = `belongs to user ${uid}, who is neither this user nor root`;
    } else if (file.isSymbolicLink()) {
      why = "is a symbolic link";
    } else if (file.isDirectory() && mode & WRITABLE_BY_OTHERS && !(mode & STICKY)) {
      why = "can be changed by other users";
    } else {
      return uid;
    }
  } catch (error) {
    throw connectError(path, `${(error as NodeJS.ErrnoException).code}`);
  }
  throw new KmsError("PERMISSION_DENIED", `${at} ${why}: ${USE_OWN_SOCKET}`);
}

/**
 * Returns the socket's owner. Node cannot check which user listens, so this checks that no other
 * user can replace the socket.
 */
export function checkOwner(path: string): number {
  if (Buffer.byteLength(path) > PATH_BYTES_MAX)
    throw impossiblePath(path, `the path is longer than ${PATH_BYTES_MAX} bytes`);
  checkFile(path, dirname(path));
  return checkFile(path, path);
}

/** Returns the text of the GOAWAY with which an agent declines a connection, if there is one. */
export function refusalText(frames: Buffer): string | undefined {
  for (let at = 0; at + GOAWAY_TEXT_AT <= frames.length; ) {
    const end = at + FRAME_HEAD_BYTES + frames.readUIntBE(at, 3);
    if (
      frames[at + 3] === GOAWAY_TYPE &&
      frames.readUInt32BE(at + GOAWAY_CODE_AT) === REFUSED_STREAM
    )
      return frames.toString("utf8", at + GOAWAY_TEXT_AT, end);
    at = end;
  }
  return undefined;
}

export function declined(path: string, owner: number, reason: string): KmsError {
  if (owner !== process.geteuid?.()) return wrongUser(path, `the agent runs as user ${owner}`);
  const why = reason || "it may be stopping, or have too many connections";
  return new KmsError(
    "UNAVAILABLE",
    `novakms-agent at ${path} closed the connection before the call was sent (${why})`,
  );
}

/** Connects and reads the first HTTP/2 frames. Resolves to undefined if the agent accepts connections. */
export function probe(path: string, owner: number): Promise<KmsError | undefined> {
  return new Promise((resolve) => {
    const socket = connect(path).unref(); // The timers of waiting calls keep the process alive.
    socket.on("error", ({ code }: NodeJS.ErrnoException) => resolve(connectError(path, `${code}`)));
    socket.on("end", () => resolve(declined(path, owner, "")));
    socket.on("data", (frames) => {
      const reason = refusalText(frames);
      resolve(reason === undefined ? undefined : declined(path, owner, reason));
      socket.destroy();
    });
  });
}
