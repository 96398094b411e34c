#include "idioms.h"

#ifdef GFS_SANITIZED
bool assert_slow_is_on = true;
#else
bool assert_slow_is_on = false;
#endif
