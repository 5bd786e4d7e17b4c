apiVersion: v2
name: nodedb
description: A distributed SQL database that speaks PostgreSQL's protocol
version: 0.7.0
appVersion: 0.7.0
