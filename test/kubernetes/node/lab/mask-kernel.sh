# The kubelet reads the kernel's log, and insists on settings of the kernel that the lab must not change. It gets plain files.
set -e
ln -sf /dev/null /dev/kmsg
while read -r setting value; do
  file=/run/masked-$(basename "$setting")
  [ ! -e "$file" ] || continue
  echo "$value" >"$file"
  mount --bind "$file" "/proc/sys/$setting"
done <<SETTINGS
vm/overcommit_memory 1
vm/panic_on_oom 0
kernel/panic 10
kernel/panic_on_oops 1
kernel/keys/root_maxkeys 1000000
kernel/keys/root_maxbytes 25000000
SETTINGS
