# The program with which `./dev conda` builds recipe.yaml.
channels: [conda-forge]
dependencies: [rattler-build]
