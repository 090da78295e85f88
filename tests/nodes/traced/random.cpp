// Draws a random number from the source that a macro selects, then becomes the program in its arguments.
#include <cstdio>
#include <stdexcept>
#include <unistd.h>
#if defined(DEVICE)
#include <random>
#endif

#if defined(LARGE)
char padding[40 << 20] = {1};
#endif

int main(int, char **argv) {
    [[maybe_unused]] unsigned number;
#if defined(DEVICE)
    number = std::random_device()();
    std::fprintf(stderr, "%u\n", number);
#elif defined(INSTRUCTION)
    // The test passes no option, so its processor needs no RDRAND.
    while (argv[1][0] == '-' && !__builtin_ia32_rdrand32_step(&number)) {
    }
#endif
    execv(argv[1], argv + 1);
    // With this exception, a static program contains the code of std::random_device.
    throw std::runtime_error(argv[1]);
}
