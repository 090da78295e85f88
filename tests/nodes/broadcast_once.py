"""Broadcast without retries: a partition or a dropped message loses a value."""
import json, sys
values = []
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    def send(dest, body):
        print(json.dumps(dict(src=message['dest'], dest=dest, body=body)), flush=True)
    if body['type'] == 'init':
        nodes = body['node_ids']
    elif 'message' in body and body['message'] not in values:
        values.append(body['message'])
        for node in nodes:
            if node != message['dest'] and 'msg_id' in body:
                send(node, dict(type='broadcast', message=body['message']))
    if 'msg_id' in body:
        reply = dict(type=body['type'] + '_ok', in_reply_to=body['msg_id'])
        send(message['src'], dict(reply, messages=values) if body['type'] == 'read' else reply)
