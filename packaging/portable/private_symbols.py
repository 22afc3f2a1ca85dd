"""Renames the C++ symbols of a set of binaries, so that they share none with the rest of a process.

A private file name is not enough for a second libstdc++. The loader merges GNU unique symbols, such
as the ids of locale facets, across the whole process. It also prefers any definition that was
loaded with RTLD_GLOBAL, including instances of templates. Either would let one runtime work on the
other's objects.
"""

import struct
from collections.abc import Collection
from pathlib import Path

SHT_DYNSYM = 11
SHT_GNU_HASH = 0x6FFFFFF6
SHN_UNDEF = 0
WRAP = b"__wrap_"
SECTION = struct.Struct("<4xI16xQQI20x")  # type, offset, size and link of an Elf64_Shdr
SYMBOL = struct.Struct("<I2xH16x")  # name and section of an Elf64_Sym


def dynamic_symbols(image: bytes | bytearray) -> list[tuple[bytes, int, bool]]:
    """Returns each symbol's name, the name's offset in the file, and whether it is defined."""
    table, count = struct.unpack_from("<40xQ12xH", image)
    sections = list(SECTION.iter_unpack(image[table:table + count * SECTION.size]))
    by_type = {kind: rest for kind, *rest in sections}
    if SHT_GNU_HASH not in by_type:
        raise SystemExit("a binary has no GNU hash table; link it with --hash-style=gnu")
    start, size, link = by_type[SHT_DYNSYM]
    strings = sections[link][1]
    return [(bytes(image[strings + name:image.index(0, strings + name)]), strings + name,
             section != SHN_UNDEF)
            for name, section in SYMBOL.iter_unpack(image[start:start + size])]


def private_symbol(name: bytes) -> bytes:
    """The result has the same length and the same GNU hash, which is `33 * hash + byte` for each
    byte. No table of the file has to be rebuilt. "_Z" becomes "`9", and "__" becomes "`>"."""
    return bytes([name[0] + 1, name[1] - 33]) + name[2:]


def make_symbols_private(binaries: Collection[Path], runtime: Path) -> None:
    """`runtime` is the libstdc++ among the binaries. Debuggers and stack traces read another table,
    which keeps the original names."""
    unmangled = {name for name, _, defined in dynamic_symbols(runtime.read_bytes())
                 if defined and name.startswith(b"__")}  # such as __cxa_throw

    def renamed(name: bytes) -> bytes:
        # A linker may store one name as the end of another, as it does with those of --wrap.
        if name.startswith(WRAP):
            return WRAP + renamed(name.removeprefix(WRAP))
        return private_symbol(name) if name.startswith(b"_Z") or name in unmangled else name

    for binary in binaries:
        image = bytearray(binary.read_bytes())
        symbols = dynamic_symbols(image)
        for name, offset, _ in symbols:
            if renamed(name) != name:
                image[offset:offset + len(name)] = renamed(name)
        if any(not image.startswith(renamed(name), offset) for name, offset, _ in symbols):
            raise SystemExit(f"{binary} has symbols whose names overlap, and cannot be renamed")
        binary.write_bytes(image)
