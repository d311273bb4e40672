apiVersion: 1
datasources:
  - name: lokits
    uid: lokits
    type: loki
    access: proxy
    url: http://lokits:3100
    isDefault: true
    jsonData: {httpHeaderName1: Authorization}
    secureJsonData: {httpHeaderValue1: "Bearer $LOKITS_TOKEN"}
