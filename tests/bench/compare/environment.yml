# The peers of `./dev bench restate`. Restate's SDK needs a newer Node.js than Debian 12 has.
channels: [conda-forge]
dependencies: [etcd, nodejs=26]
