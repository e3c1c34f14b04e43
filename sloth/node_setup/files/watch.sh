awk=awk
! command -v mawk >/dev/null || awk='mawk -W interactive' # else it waits for a full buffer
sh -c 'echo $$; exec env "$@"' sh @GET@ --watch --output-watch-events --chunk-size=0 \
  --request-timeout=$((@SECONDS@ * ${SLOTH_TIMEOUT_FACTOR:-1}))s -o jsonpath='{.type} {.object.metadata.name} @FIELDS@{"\n"}' | {
  read -r watcher
  $awk -v names=@NAMES@ -v left=@COUNT@ '
    BEGIN { all = split(names, name); for (i = 1; i <= all; i++) passed[name[i]] = 0 }
    $2 in passed { now = ($1 == "ADDED" || $1 == "MODIFIED") && (@TEST@); left += passed[$2] - now; passed[$2] = now }
    !left { exit }
    END { for (i = 1; left && i <= all && shown < 10; i++) if (!passed[name[i]]) { shown++; print "waiting for " name[i] }
      exit (left > 0) }' >&2 || exit
  kill "$watcher" 2>/dev/null || :
}
