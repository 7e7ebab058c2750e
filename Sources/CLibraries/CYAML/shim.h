// libyaml reads the files of dmq apply, and the workload and driver files of dmq-bench.
#pragma once
#include <yaml.h>
