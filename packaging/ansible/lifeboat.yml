# Installs or upgrades etcd-lifeboat on the hosts of one etcd cluster. docs/install.md lists the variables.

- name: Install the package, host by host
  hosts: "{{ lifeboat_hosts | default('etcd') }}"
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    &settings # Otherwise the arguments of a task, with their secrets, are in a file on the host for a moment.
    ansible_pipelining: true
    lifeboat_files: /var/cache/etcd-lifeboat.ansible
  tasks:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ lifeboat_package | mandatory('Set lifeboat_package to the path of the .deb') }}"
        dest: '{{ lifeboat_files }}/'
        mode: '0644'
        directory_mode: '0755'

    # The module apt would first install python3-apt.
    - name: Install the package
      ansible.builtin.shell: |
        file={{ (lifeboat_files ~ '/' ~ lifeboat_package | basename) | quote }}
        found=$(dpkg-query --show --showformat '${db:Status-Status} ${Version}' etcd-lifeboat)
        [ "$found" = "installed $(dpkg-deb --field "$file" Version)" ] || apt-get install --yes "$file"
      environment:
        DEBIAN_FRONTEND: noninteractive
      register: installed
      changed_when: installed.stdout != ''

    # An agent that refuses its configuration keeps running the old release.
    - name: Wait until the agent runs this release, if the host has one
      ansible.builtin.shell: |
        [ -e /etc/etcd-lifeboat/config.yaml ] || exit 0
        lifeboat status | grep --fixed-strings "release $(lifeboat --version),"
      when: installed is changed
      register: upgraded
      until: upgraded.rc == 0
      retries: 20
      delay: 3
      changed_when: false

- name: Set up the agents
  hosts: "{{ lifeboat_hosts | default('etcd') }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    <<: *settings
    which_etcd: "{{ lifeboat_etcd | default('') }}"
    options: "--yes --output json {{ which_etcd }} {{ '--backups-only' if lifeboat_backups_only | default(false) | bool else '' }}"
    # The host that knows the most agents. Of equal ones, the first in the inventory.
    inviter: "{{ (ansible_play_hosts | map('extract', hostvars) | max(attribute='agents.size')).inventory_hostname }}"
    is_new: '{{ inventory_hostname != inviter and agents.size < 2 }}'
  tasks:
    - name: Ask each agent for its peers
      ansible.builtin.command: lifeboat status --output json
      register: status
      changed_when: false
      failed_when: false

    - name: Count the agents that each host knows
      ansible.builtin.set_fact:
        agents: "{{ {'size': answer.peers | length + 1 if 'peers' in answer else 0} }}"
      vars:
        answer: "{{ status.stdout_lines | last | default('{}') | from_json }}"

    - name: Copy the CA of the bucket
      ansible.builtin.copy:
        src: '{{ lifeboat_s3_ca }}'
        dest: '{{ lifeboat_files }}/s3-ca.pem'
        mode: '0644'
      when: lifeboat_s3_ca is defined

    - name: Read the name of each new agent
      ansible.builtin.shell: cat /etc/etcd-lifeboat/config.yaml || lifeboat config init {{ which_etcd }}
      when: is_new
      register: configuration
      changed_when: false

    - name: Run the commands that handle secrets
      block:
        - name: Set up the first host
          ansible.builtin.command: lifeboat init {{ options }}
          when: inventory_hostname == inviter and agents.size == 0
          <<: &setup
            no_log: true
            register: result
            changed_when: result.rc == 0 and (result.stdout_lines | last | from_json).changed

        - name: Get a token for each new host
          ansible.builtin.command: >-
            lifeboat invite --output json {{ (configuration.stdout | from_yaml).agent.name | quote }}
            {{ lifeboat_invite | default('') }}
          delegate_to: '{{ inviter }}'
          when: is_new
          no_log: true
          register: invited

        - name: Join
          ansible.builtin.command:
            cmd: lifeboat join {{ invitation.address | quote }} {{ options }}
            stdin: '{{ invitation.token }}'
          vars:
            invitation: '{{ (invited.stdout_lines | last | from_json).joins | first }}'
          when: is_new
          throttle: 1
          <<: *setup

        - name: Apply the off-site settings, and the files of this release
          ansible.builtin.command:
            cmd: >-
              lifeboat init {{ options }} {{ lifeboat_offsite | default('') }}
              {{ '--s3-ca ' ~ lifeboat_files ~ '/s3-ca.pem' if lifeboat_s3_ca is defined else '' }}
              {{ '--s3-credentials /dev/stdin' if lifeboat_s3_credentials is defined else '' }}
            stdin: "{{ lookup('file', lifeboat_s3_credentials) if lifeboat_s3_credentials is defined else '' }}"
          throttle: 1
          <<: *setup
      rescue:
        - name: Show the error without its secrets
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.stdout_lines | default([]) | last | default(ansible_failed_result.msg) | regex_replace('lb[A-Za-z0-9_-]{64}', 'TOKEN') }}"

    - name: Check all hosts
      ansible.builtin.command: lifeboat doctor --all
      run_once: true
      register: doctor
      until: doctor.rc == 0
      retries: 10
      delay: 5
      changed_when: false

    - name: Show the result
      ansible.builtin.debug:
        var: doctor.stdout_lines
      run_once: true
