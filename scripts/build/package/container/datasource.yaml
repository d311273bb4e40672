apiVersion: 1
datasources:
  - name: lokits
    uid: lokits
    type: loki
    access: proxy
    url: http://lokits:3100
    isDefault: true
