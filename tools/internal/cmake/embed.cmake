# cmake -DIN=<file> -DOUT=<C file> -DHEADER=<its header> -DNAME=<variable> -P embed.cmake: a file's bytes as a
# struct span of the program.
file(READ ${IN} hex HEX)
string(REGEX REPLACE "(................................)" "\\1\n    " hex "${hex}")
string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1, " hex "${hex}")
file(WRITE ${OUT} "#include \"${HEADER}\"

static const uint8_t bytes[] = {
    ${hex}0, /* Not counted: an empty file has no other. */
};
const struct span ${NAME} = { bytes, sizeof(bytes) - 1 };
")
