#include "file_time.h"

bool file_time_rounds_to(struct timespec exact, struct timespec coarse)
{
    for (long unit = 1; unit <= FILE_TIME_NS_PER_MS && exact.tv_sec == coarse.tv_sec; unit *= 10) {
        if (exact.tv_nsec - exact.tv_nsec % unit == coarse.tv_nsec) {
            return true;
        }
    }
    return false;
}

bool file_time_matches(struct timespec a, struct timespec b)
{
    return file_time_rounds_to(a, b) || file_time_rounds_to(b, a);
}

int64_t file_time_ms(struct timespec time)
{
    return (int64_t)time.tv_sec * 1000 + time.tv_nsec / FILE_TIME_NS_PER_MS;
}

struct timespec file_time_from_ms(int64_t time_ms)
{
    int64_t part_ms = (time_ms % 1000 + 1000) % 1000;
    return (struct timespec){(time_ms - part_ms) / 1000, part_ms * FILE_TIME_NS_PER_MS};
}
