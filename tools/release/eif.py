# SPDX-License-Identifier: Apache-2.0
"""Parses an untrusted enclave image file (EIF), and computes its PCRs.

The format describes each section twice: in the file's table and in the section's own header. Parsers
differ in which they follow, and the hypervisor's is not public. So this one accepts only files in which
both agree, and in which every byte belongs to exactly one section."""
import hashlib
import re
import struct
import zlib
from typing import NamedTuple

from Cryptodome.Hash import keccak

BYTES_MAX = 1 << 30
CMDLINE_BYTES_MAX = 2047  # The x86-64 kernel cuts off the rest.
SECTION_COUNT_MAX = 32
# Magic, version, flags, number of sections, their offsets and sizes, CRC-32. The skipped fields are
# reserved, or suggest the enclave's memory and CPUs.
HEADER = struct.Struct(">4sHH18xH32Q32Q4xI")
SECTION_HEADER = struct.Struct(">HHQ")  # Type, flags, size.
KINDS = {1: "kernel", 2: "cmdline", 3: "ramdisk", 4: "signature", 5: "metadata"}
MEASURED = "kernel", "cmdline", "ramdisk"


class Malformed(Exception):
    """The image is invalid, exceeds a limit, or could be read in more than one way."""


def ensure(condition: object, message: str) -> None:
    if not condition:
        raise Malformed(message)


class Section(NamedTuple):
    kind: str
    data: memoryview


def parse(file: bytes) -> list[Section]:
    """Returns the sections in the order of the file. Raises Malformed."""
    data = memoryview(file)
    ensure(len(data) >= HEADER.size and file.startswith(b".eif"), "it is not an enclave image file")
    ensure(len(data) <= BYTES_MAX, f"it is larger than {BYTES_MAX} bytes")
    _, version, flags, count, *table, crc = HEADER.unpack_from(data)
    ensure(version in (2, 3, 4), f"version {version} of the format is not supported")
    ensure(flags == 0, "it is not an image for x86-64")
    offsets, sizes = table[:SECTION_COUNT_MAX], table[SECTION_COUNT_MAX:]
    ensure(count <= SECTION_COUNT_MAX and not any(offsets[count:] + sizes[count:]),
           "the section table does not match the number of sections")
    sections, end = [], HEADER.size
    for index in range(count):
        ensure(offsets[index] == end, f"there is a gap or an overlap before section {index}")
        start = end + SECTION_HEADER.size
        end = start + sizes[index]
        ensure(end <= len(data), f"section {index} is truncated")
        kind, flags, size = SECTION_HEADER.unpack_from(data, offsets[index])
        ensure(size == sizes[index], f"section {index} has two different sizes")
        ensure(kind in KINDS and flags == 0, f"section {index} has an unknown type or flag")
        sections.append(Section(KINDS[kind], data[start:end]))
    ensure(end == len(data), f"{len(data) - end} bytes follow the last section")
    ensure(crc == zlib.crc32(data[HEADER.size:], zlib.crc32(data[:HEADER.size - 4])), "its CRC is wrong")
    order = " ".join(section.kind for section in measured(sections))
    ensure(re.fullmatch("kernel cmdline( ramdisk)+", order),
           f"it must have a kernel, a command line and ramdisks, in that order, but has: {order}")
    ensure(len(measured(sections)[1].data) <= CMDLINE_BYTES_MAX, "the kernel's command line is too long")
    return sections


def measured(sections: list[Section]) -> list[Section]:
    """Returns the kernel, its command line and the ramdisks."""
    return [section for section in sections if section.kind in MEASURED]


def pcrs(sections: list[Section]) -> list[bytes]:
    """PCR0 covers all measured sections, PCR1 those up to the first ramdisk, and PCR2 the others."""
    parts, registers = measured(sections), []
    for covered in parts, parts[:3], parts[3:]:
        content = hashlib.sha384()
        for section in covered:
            content.update(section.data)
        registers.append(hashlib.sha384(bytes(48) + content.digest()).digest())
    return registers


def measurement(registers: list[bytes]) -> str:
    """Returns the codeMeasurement of NovaAppRegistry."""
    return "0x" + str(keccak.new(digest_bits=256, data=b"".join(registers)).hexdigest())
