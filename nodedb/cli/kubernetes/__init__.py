"""What the pods and Jobs of the Helm chart run besides the node; see ``deploy/chart``."""
