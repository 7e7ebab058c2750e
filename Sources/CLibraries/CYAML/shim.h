// libyaml reads the workload and driver files of dmq-bench.
#pragma once
#include <yaml.h>
