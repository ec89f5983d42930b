# Cross-compiles for 64-bit ARM Linux, with Debian's arm64 packages.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_C_COMPILER aarch64-linux-gnu-gcc)
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64) # flags.cmake runs a test of the compiler.

# library.sh chooses the control-flow protection of the machine on which it runs.
string(REPLACE -fcf-protection=full -mbranch-protection=standard arm_flags "${CMAKE_C_FLAGS}")
set(CMAKE_C_FLAGS "${arm_flags}" CACHE STRING "" FORCE)
