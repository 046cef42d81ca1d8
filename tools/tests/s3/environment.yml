# For the tests here: SeaweedFS is an object store that speaks S3, and rclone is its client.
channels: [conda-forge]
dependencies: [seaweedfs, rclone]
