# The inner half of every batch, in a session of its own: $1 the private files' common name, $2 the first step, $3 a diagnosis only.
# A step's text is evaluated in a subshell of this shell, so that it is never an argument of a process.
_s_f=$1 _s_from=$2 _s_diag=$3 _s_changed=''
set --

# The login's proxy must not reach Kubernetes: kubeadm would use it for the node's own API, and copy it into the control plane.
# The variables keep their values, but are no longer exported.
_s_hidden=''
for _s_name in http_proxy https_proxy ftp_proxy all_proxy no_proxy HTTP_PROXY HTTPS_PROXY FTP_PROXY ALL_PROXY NO_PROXY; do
  eval "_s_value=\${$_s_name:-}"
  unset "$_s_name"
  [ -z "$_s_value" ] || { eval "$_s_name=\$_s_value"; _s_hidden="$_s_hidden $_s_name"; }
done

# In the subshell of a step that downloads: use the login's proxy, or the spec's proxy instead if the node has one.
_s_use_proxy() {
  [ -n "${http_proxy:-}${https_proxy:-}${all_proxy:-}${HTTP_PROXY:-}${HTTPS_PROXY:-}${ALL_PROXY:-}" ] || return 0
  if [ -r @APT_PROXY@ ]; then
    https_proxy=$(sed -n 's/^Acquire::https::Proxy "\(.*\)";$/\1/p' @APT_PROXY@)
    no_proxy=$(sed -n 's,^// no_proxy=,,p' @APT_PROXY@)
    export https_proxy no_proxy http_proxy="$https_proxy"
  else
    eval "export $_s_hidden"
  fi
}

# _s_begin STEP TICKS KIND SECONDS: false if the step lies before the first one wanted.
_s_begin() {
  [ "$1" -ge "$_s_from" ] || return 1
  [ ! -e "$_s_f.gone" ] || exit
  echo "b $*" >>"$_s_f.log"
  _s_k=$1 _s_ticks=$2 _s_kind=$3 _s_limit=$4
  read -r _s_began _ </proc/uptime
}

# _s_done STATUS CHANGED [KIND]: note the outcome; a failure ends the batch. A batch that changed something ends with a flush.
_s_done() {
  [ "$2" = 0 ] || _s_changed=yes
  if [ -n "$_s_changed" ] && { [ "$_s_k" = @COUNT@ ] || { [ "$1" != 0 ] && [ "$3" != may ]; }; }; then
    echo "b $_s_k $((_s_ticks + @FLUSH_TICKS@)) $_s_kind $_s_limit" >>"$_s_f.log"
    # shellcheck disable=SC2046
    @FLUSH@ 2>>"$_s_f.${_s_k}e" 9>&- || [ "$1" != 0 ] || set -- 74 "$2" "$3"
  fi
  read -r _s_ended _ </proc/uptime
  echo "r $_s_k $1 $2 $_s_began $_s_ended" >>"$_s_f.log"
  [ "$1" = 0 ] || [ "$3" = may ] || _s_over
}

_s_over() {
  : >"$_s_f.over"
  exit 0
}

# In the subshell of a step: multiply the limits that its text gives to curl, kubectl and etcdctl. The text itself stays the same
# for every factor, and so do the stamps. A starved machine gets four times as long without being asked.
_s_stretch() {
  _s_times=$SLOTH_TIMEOUT_FACTOR
  [ ! -s "$_s_f.slow" ] || _s_times=$((4 * _s_times))
  [ "$_s_times" != 1 ] && [ "$_s_kind" != exact ] || return 0
  export SYSTEMD_BUS_TIMEOUT=$((25 * _s_times)) # how long systemctl waits for systemd; 25 s by default
  for _s_name in curl kubectl etcdctl; do
    ! command -v "$_s_name" >/dev/null || eval "$_s_name() { _s_call $_s_name \"\$@\"; }"
  done
}

# _s_call PROGRAM ARGUMENTS...
_s_call() {
  _s_previous=''
  for _s_word; do
    shift
    case $_s_previous in
      -m | --max-time | --connect-timeout | --speed-time) _s_head='' _s_unit='' _s_number=$_s_word ;;
      *) _s_head=${_s_word%%=*}= _s_unit=s _s_number=${_s_word#*=} ;;
    esac
    _s_number=${_s_number%"$_s_unit"} _s_previous=$_s_word
    case $_s_head in '' | --timeout= | --request-timeout= | --dial-timeout= | --command-timeout=)
      case $_s_number in '' | 0* | *[!0-9]*) ;; *) _s_word=$_s_head$((_s_number * _s_times))$_s_unit ;; esac
    esac
    set -- "$@" "$_s_word"
  done
  command "$@"
}

# _s_eval TEXT [EXPORTS]: run a text, captured.
_s_eval() {
  (
    umask 022
    _s_stretch
    eval "$2"
    _s_text=$1
    set --
    eval "$_s_text"
  ) >"$_s_f.${_s_k}o" 2>"$_s_f.${_s_k}e" </dev/null 9>&-
}

# _s_test TEXT: whether a condition holds.
_s_test() {
  ( umask 022; _s_stretch; _s_text=$1; set --; eval "$_s_text" ) >/dev/null 2>&1 </dev/null 9>&-
}

# _s_ask STEP TICKS KIND SECONDS TEXT
_s_ask() {
  _s_begin "$1" "$2" "$3" "$4" || return 0
  _s_eval "$5"
  _s_done $? 0 "$3"
}

# _s_do STEP TICKS KIND SECONDS TEXT GUARD EXPORTS
_s_do() {
  _s_begin "$1" "$2" "$3" "$4" || return 0
  if [ -n "$6" ] && _s_test "$6"; then _s_done 0 0; return 0; fi
  _s_eval "$5" "$7"
  _s_done $? 1
}

# _s_wait STEP TICKS SECONDS EVERY CONDITION: the clock is watched from outside. The try that it ends may have said nothing yet, so
# the last words of the one before are kept.
_s_wait() {
  _s_begin "$1" "$2" wait "$3" || return 0
  : >"$_s_f.kept"
  until read -r _s_tried _ </proc/uptime; _s_eval "$5"; do
    [ ! -s "$_s_f.${1}e" ] || mv -f "$_s_f.${1}e" "$_s_f.kept" 9>&-
    case $4 in 0.*) _s_rest ;; esac
    sleep "$4" 9>&-
    # Polling must not take what little a starved machine has.
    read -r _s_during _ <"$_s_f.slow"
    [ "$_s_during" != "$1" ] || sleep 4 9>&-
    [ ! -e "$_s_f.gone" ] || exit
  done
  _s_done 0 0
}

# Quick polling is for short waits on idle machines. Rest for the whole seconds that the last try took, and for one more
# for each 20 s of waiting; at most 4 s. Uptimes have two decimals; the 1 in front keeps them from being read as octal.
_s_rest() {
  read -r _s_now _ </proc/uptime
  _s_took=$(((${_s_now%.*} - ${_s_tried%.*}) * 100 + 1${_s_now#*.} - 1${_s_tried#*.}))
  _s_seconds=$((_s_took / 100 + (${_s_now%.*} - ${_s_began%.*}) / 20))
  [ "$_s_seconds" = 0 ] || sleep $((_s_seconds > 4 ? 4 : _s_seconds)) 9>&-
}

# _s_diagnose STEP TICKS TEXT: only after that step's time was over.
_s_diagnose() {
  [ "$1" = "$_s_diag" ] || return 0
  echo "b $1 $2 wait $2" >>"$_s_f.log"
  ( umask 022; _s_stretch; _s_text=$3; set --; eval "$_s_text" ) >>"$_s_f.${1}e" 2>&1 </dev/null 9>&-
}

# _s_equal SUMS MODES PATHS...: whether all these files have the wanted content, type, mode and owner.
# MODES is a shell pattern for what stat prints.
_s_equal() {
  _s_sums=$1 _s_modes=$2
  shift 2
  for _s_path; do [ -f "$_s_path" ] || return 1; done
  # shellcheck disable=SC2254
  eval 'case "$(stat -c "%f %U:%G %u:%g" -- "$@" 2>/dev/null 9>&-)" in '"$_s_modes"') ;; *) return 1 ;; esac'
  sha256sum -c --status --strict - 9>&- 2>/dev/null <<_s_sums_end
$_s_sums
_s_sums_end
}

# _s_same STEP TICKS SECONDS SUMS MODES PATHS...: one look at neighbouring files, of which STEP writes the first.
_s_same() {
  _s_same=''
  _s_begin "$1" "$2" put "$3" || return 0
  shift 3
  if _s_equal "$@"; then _s_same=yes; fi
}

# _s_put STEP TICKS SECONDS SUMS MODES PATH MODE OWNER ENCODING CONTENT TODO THEN
_s_put() {
  _s_begin "$1" "$2" put "$3" || return 0
  _s_home=${6%/*}
  if [ -z "${11}" ] || [ ! -e "$_s_home/${11}" ]; then
    if [ -n "$_s_same" ] || _s_equal "$4" "$5" "$6"; then _s_done 0 0; return 0; fi
  fi
  shift 5
  _s_write "$@" 2>"$_s_f.${_s_k}e" 9>&- || { _s_done $? 0; return 0; }
  if [ -n "$7" ]; then
    _s_eval "$7" && rm -f -- "$_s_home/$6" 9>&-
  fi
  _s_done $? 1
}

# _s_write PATH MODE OWNER ENCODING CONTENT TODO: written aside, then renamed. That something must follow the change is
# remembered in a file beside it until it is done: a run that was cut off in between is not taken for finished by the next.
_s_write() {
  _s_new="$_s_home/.sloth-new"
  [ -d "$_s_home/" ] || ( umask 022; mkdir -p -- "$_s_home" ) || return
  if [ -e "$_s_new" ] || [ -L "$_s_new" ]; then rm -f -- "$_s_new" || return; fi
  _s_fill "$4" "$5" && _s_own "$3" && chmod "$2" "$_s_new" && sync -- "$_s_new" &&
    { [ -z "$6" ] || : >"$_s_home/$6"; } && mv -fT -- "$_s_new" "$1" && sync -- "$_s_home/" && return 0
  _s_status=$?
  rm -f -- "$_s_new"
  return "$_s_status"
}

# noclobber: never through a link that somebody has put there.
_s_fill() (
  set -C
  case $1 in
    text) printf %s "$2" >"$_s_new" ;;
    *) : >"$_s_new" && set +C && printf %s "$2" | base64 -d >"$_s_new" ;;
  esac
)

# A file that root makes is root's already, except below a set-group-id directory.
_s_own() {
  [ "$1" = root:root ] && [ -O / ] && [ -G / ] && [ -G "$_s_new" ] && return
  chown -- "$1" "$_s_new"
}
