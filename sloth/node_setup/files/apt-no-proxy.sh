#!/bin/sh
# Written by sloth. apt calls it with an address. It prints DIRECT for exceptions; without an answer apt takes its proxy.
host=$(printf %s "$1" | sed -E 's,^[^/]*//([^/]*@)?(\[([^]]*)\]|([^/:]*)).*,\3\4,' | tr '[:upper:]' '[:lower:]')
case $host in
  @NAMES@) echo DIRECT ;;
  *[!0-9.]*) ;;
  *.*.*.*)
    number=$(echo "$host" | awk -F. '{printf "%.0f", (($1 * 256 + $2) * 256 + $3) * 256 + $4}')
    for range in @RANGES@; do
      if [ "$number" -ge "${range%-*}" ] && [ "$number" -le "${range#*-}" ]; then echo DIRECT && break; fi
    done
    ;;
esac
