// `dmq-bench volume` as a program of its own, so that tests of any release can use a limited volume.
#include "../../Benchmarks/CBaseline/include/CVolume.h"

int main(int count, char **words) { return count == 4 ? dmq_volume_run(words[1], words[2], words[3]) : 2; }
