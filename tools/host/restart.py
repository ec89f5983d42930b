# SPDX-License-Identifier: Apache-2.0
"""Starts a slot's image again after its enclave has exited, or after a reboot. It never stops anything.

nova-kms-restart@.service runs it on the host, with Python 3.9. systemd's own Restart= has no backoff
before version 254, and would not wait for an operator's command that is changing the slot."""
import sys
import time

from slots import SLOTS, Failure, Slot, host_lock, say

POLL_S = 2
DELAY_S_MAX = 60
STABLE_S = 600  # An enclave that has run this long resets the backoff.


def delay_s(attempt_count: int) -> int:
    """Returns the wait before a start that follows so many others, none of which was stable."""
    return min(2 << min(attempt_count, 8), DELAY_S_MAX)


def is_due(slot: Slot) -> bool:
    return slot.will_restart() and not slot.is_running()


def attempt(slot: Slot) -> None:
    with host_lock():
        if not is_due(slot):
            return
        try:
            slot.count_restart()
        except OSError as error:  # A full disk must not keep the node down.
            say(f"cannot record the restart: {error}")
        try:
            slot.start()
        except Failure as error:
            say(str(error))


def main(name: str) -> None:
    slot, = (slot for slot in SLOTS if slot.name == name)
    attempt_count, attempted_at = 0, time.monotonic()
    while True:
        if not slot.will_restart() or time.monotonic() - attempted_at > STABLE_S:
            attempt_count = 0
        if not is_due(slot):
            time.sleep(POLL_S)
            continue
        say(f"no enclave runs in slot {name}; starting its image in {delay_s(attempt_count)} s")
        time.sleep(delay_s(attempt_count))
        attempt(slot)
        attempt_count, attempted_at = attempt_count + 1, time.monotonic()


if __name__ == "__main__":
    main(sys.argv[1])
