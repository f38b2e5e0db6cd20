# Runs and measures the steps of .ci/run. A step is a function whose name begins with `step_`.
#
# Each step runs in a control group of its own. The group counts the CPU time of all its processes,
# also of servers that detach, and ends those that the step leaves behind.

require_steps() {
  local step steps
  for step; do
    if declare -F "step_$step" >/dev/null; then continue; fi
    steps=$(compgen -A function step_ | cut -c6- | xargs)
    echo "usage: .ci/run [release | STEP...], where a step is one of: $steps" >&2
    exit 2
  done
}

open_run() {
  # All steps share the ordinary user's copy of the checkout, and so its caches.
  AS_USER_HOME=$(mktemp -d /tmp/rdb-user.XXXXXX)
  export AS_USER_HOME
  records=$(mktemp -d /tmp/rdb-steps.XXXXXX)
  chmod 755 "$records"
  local mount
  mount=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)
  group=$mount$(sed -n 's/^0:://p' /proc/self/cgroup)/${records##*/}
  if [ -z "$mount" ] || ! mkdir "$group"; then
    echo 'note: without a control group of version 2, this run shows no CPU times' >&2
    group=''
  fi
  trap 'remove_group "$group"; rm -rf "$AS_USER_HOME" "$records"' EXIT
}

# Runs steps one after the other. Never call it in a condition, where bash would ignore `set -e`.
run_steps() {
  local step
  for step; do run_step "$step"; done
}

run_step() {
  local step=$1 began=$SECONDS own=${group:+$group/$1} outcome=passed
  echo "== $step"
  # Only a pass removes this mark, so a step also fails the run if its runner is killed.
  touch "$records/$step.owed" "$records/$step.log"
  install -m 666 /dev/null "$records/$step.files"
  own=$own CI_FILE_COSTS=$records/$step.files in_step "step_$step" >"$records/$step.log" 2>&1 &
  # A pipe would stay open while any process of the step lives.
  tail --lines +1 --follow --sleep-interval 0.2 --pid $! "$records/$step.log" | sed -u "s/^/$step: /"
  if wait $!; then rm "$records/$step.owed"; else outcome=FAILED; fi
  printf '%-18s %6d %6s  %s\n' "$step" $((SECONDS - began)) "$(cpu_seconds "$own")" "$outcome" \
    >>"$records/steps"
  remove_group "$own"
}

in_step() {
  set -e
  if [ -n "$own" ]; then
    # Each test file makes a group below this one: see test/support/run/file-costs.ts.
    mkdir "$own"
    chown nobody "$own" "$own/cgroup.procs"
    echo "$BASHPID" >"$own/cgroup.procs"
    export CI_CONTROL_GROUP=$own
  fi
  "$@"
}

cpu_seconds() {
  if [ -z "$1" ]; then echo -; else awk '/^usage_usec/ { printf "%d", $2 / 1e6 }' "$1/cpu.stat"; fi
}

remove_group() {
  if [ -z "$1" ]; then return; fi
  echo 1 >"$1/cgroup.kill"
  for _ in {1..50}; do if grep -q 'populated 1' "$1/cgroup.events"; then sleep 0.1; fi; done
  find "$1" -depth -type d -exec rmdir {} +
}

have_passed() { ! compgen -G "$records/*.owed" >/dev/null; }

report_run() {
  local owed step
  # A reader of a long log may see only its end.
  for owed in $(compgen -G "$records/*.owed"); do
    step=$(basename "$owed" .owed)
    printf '\n== the end of the failed step %s\n' "$step"
    tail --lines 40 "$records/$step.log"
  done
  printf '\n%6s %6s  %s\n' 'CPU s' 'wall s' 'the dearest test files'
  sort --numeric-sort --reverse "$records"/*.files | awk 'NR <= 20 { printf "%6d %6d  %s\n", $1, $2, $3 }'
  printf '\n%-18s %6s %6s\n' step 'wall s' 'CPU s'
  cat "$records/steps"
  printf '%-18s %6d %6s\n' total "$SECONDS" "$(cpu_seconds "$group")"
}
