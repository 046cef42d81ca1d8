# Reads the figures of three nodes. Replace the addresses and the cluster's name with yours.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: troupe
    static_configs:
      - targets: ["10.0.0.1:7100", "10.0.0.2:7100", "10.0.0.3:7100"]
        labels: { cluster: troupe }
    # For nodes with certificates (--certs), use those of a client. The certificates of all nodes
    # have the name troupe-node, and not their addresses.
    # scheme: https
    # tls_config: { server_name: troupe-node, ca_file: client/ca.crt, cert_file: client/tls.crt, key_file: client/tls.key }

  # If the cluster has an archiver, add the address of its --metrics. For troupe-postgres, add a
  # second such job with the name troupe-postgres. Both programs answer by plain HTTP.
  # - job_name: troupe-archive
  #   static_configs:
  #     - targets: ["10.0.0.4:9465"]
  #       labels: { cluster: troupe }
