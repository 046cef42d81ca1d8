# Scripts that stand in for ssh and srun. Needs lib.sh.

# Like ssh, this script is not the remote process, has another environment and directory, and passes
# its command to a shell. The login prints a text of its own.
cat >"$work/bin/ssh" <<'END'
#!/usr/bin/env bash
host=${*: -2:1}
echo $$ >"$RUN_TEST/ssh.$host"
[[ $host != hung ]] || exec sleep 60
[[ ! -e $RUN_TEST/down.$host ]] || { echo "ssh: connect to host $host: No route to host" >&2; exit 255; }
printf 'Welcome!'
cd /
exec 3<&0
env -u WORD sh -c "${*: -1}" <&3 &
exec 3<&- <&- >&-
wait $!
END
cat >"$work/bin/srun" <<'END'
#!/usr/bin/env bash
echo "$*" >>"$RUN_TEST/srun"
while [[ $1 == --* ]]; do shift; done
exec "$@"
END
chmod +x "$work"/bin/*
