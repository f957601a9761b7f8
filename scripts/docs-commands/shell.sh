# Things that a reader has but a test does not: more terminals, other machines, and a way to
# press Ctrl-C. run.py reads this before the commands of a page.
set -E
trap 'failed="${failed:-exit code $?: $BASH_COMMAND}"' ERR
opened=()
declare -A commands

# terminal COMMAND...: runs a command in its own terminal.
terminal() {
  local log
  log="$(mktemp "$HERE/.terminal.XXXXXX")"
  "$@" </dev/null >"$log" 2>&1 &
  opened+=("$! $log")
}

# settle: waits until the servers in the new terminals are ready.
settle() {
  local one pid log
  for one in "${opened[@]}"; do
    read -r pid log <<<"$one"
    until grep -qE ' is ready: http|Ctrl-C ends' "$log"; do
      kill -0 "$pid" 2>/dev/null || { cat "$log"; failed="a server ended"; break; }
      sleep 0.1
    done
  done
  opened=()
}

# stop NAME: presses Ctrl-C for the node with this name. again NAME: runs the same command once
# more.
stop() {
  local at
  for at in $(grep -lszx -e "$1" /proc/[0-9]*/cmdline); do
    at="${at%/cmdline}"
    if [[ $at/cwd -ef . ]]; then
      commands[$1]="$(xargs -0 printf '%q ' <"$at/cmdline")"
      kill "${at#/proc/}"
      while [[ $at/cwd -ef . ]]; do sleep 0.1; done
    fi
  done
  [[ -n ${commands[$1]} ]]
}
again() { eval "terminal ${commands[$1]}"; }

# archiving FOLDER: waits until this node knows where its archive of the log ends. If it stops
# before that, it leaves the rest of the log to its next start.
archiving() {
  until bin/quinto backup status --data "$1" | grep -q 'archived up to entry [1-9]'; do sleep 0.1; done
}

# The program is already built, and another machine is a folder with its name.
make() { command make -o build "$@"; }
ssh() { (mkdir -p "$1" && cd "$1" && eval "${*:2}"); }
scp() { cp "${@/:/\/}"; }
