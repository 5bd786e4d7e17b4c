apiVersion: v2
name: nodedb
description: A distributed SQL database that speaks PostgreSQL's protocol
version: 0.1.0
appVersion: 0.1.0
