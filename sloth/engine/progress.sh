# Whether a step makes progress, for the outer half of a batch (batch.sh). Each function compares with its previous call.

# _s_starved STEP: whether the machine has far more work than processors. Keeps `STEP EVIDENCE` in the file `slow`, or empties it.
# Either its cgroup's quota ran out in most periods (cpu.stat of cgroup v2 and v1; a container's load is its host's and does not
# show that), or the load is four times the number of processors. The load counts processes that wait for a disk, too.
_s_starved() {
  periods=0 throttled=0 load=0 cores=0 evidence=''
  for file in @CGROUP@/cpu.stat @CGROUP@/cpu/cpu.stat; do
    [ -r "$file" ] || continue
    while read -r name value; do
      case $name in nr_periods) periods=$value ;; nr_throttled) throttled=$value ;; esac
    done <"$file"
  done
  { read -r load _ <@LOADAVG@; read -r cores </sys/devices/system/cpu/online; } 2>/dev/null
  cores=$((${cores##*[-,]} + 1))
  all=$((periods - ${_s_periods:-0})) hit=$((throttled - ${_s_throttled:-0}))
  _s_periods=$periods _s_throttled=$throttled
  if [ "$all" -gt 0 ] && [ $((2 * hit)) -gt "$all" ]; then
    evidence="its CPU limit was used up $((100 * hit / all)) % of the time"
  elif [ "${load%.*}" -ge $((4 * cores)) ]; then
    evidence="its load is $load on $cores processors"
  fi
  printf %s "${evidence:+$1 $evidence}" >"$_s_f.slow"
  [ -n "$evidence" ]
}

# _s_working SESSION STEP: whether the step's processes have printed anything, used half a processor, or moved 64 KiB from or to a
# disk. The counters of a process include its finished children (proc(5): fields 14 to 17 of stat, in hundredths of a second).
_s_working() {
  # shellcheck disable=SC2046
  set -- $(cat /proc/[0-9]*/stat | awk -v session="$1" '{pid = $1; sub(/.*\) /, "")} $4 == session {
      cpu += $12 + $13 + $14 + $15; io = "/proc/" pid "/io"
      while ((getline <io) > 0) if ($1 ~ /^(read|write)_bytes/) bytes += $2
    } END {printf "%.0f %.0f", cpu, bytes}') "$(stat -c %s "$_s_f.${2}o" "$_s_f.${2}e")"
  cpu=$((${1:-0} - ${_s_cpu:-0})) bytes=$((${2:-0} - ${_s_bytes:-0})) printed=$_s_printed
  _s_cpu=$1 _s_bytes=$2 _s_printed=$3
  [ "$cpu" -ge @BUSY@ ] || [ "$bytes" -ge 65536 ] || [ "$printed" != "$3" ]
}

# _s_progress SESSION STEP KIND: the polling of a wait is no progress.
_s_progress() {
  working=1
  [ "$3" = wait ] || ! _s_working "$1" "$2" || working=0
  _s_starved "$2" || return "$working"
}
