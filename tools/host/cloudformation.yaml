# SPDX-License-Identifier: Apache-2.0
# Three hosts for Nova KMS, in three availability zones. Create them with:
#
#   aws cloudformation deploy --template-file tools/host/cloudformation.yaml --stack-name nova-kms --disable-rollback \
#     --parameter-overrides KeyName=KEY OperatorCidr=ADDRESS/32 ClientCidr=RANGE ImageId=$(aws ssm get-parameter \
#     --name /aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64 --query Parameter.Value --output text)
#
# The region's quotas must leave room for 24 on-demand vCPUs, three Elastic IP addresses and one VPC. After a failure,
# fix the cause and repeat the command. A rollback would retain the addresses, and the retry would need three more.
#
# A host that stops loses its enclaves' memory, so no update may stop or replace one:
#
# - A host takes all of its settings from a numbered version of the launch template. A new image, instance type or
#   key adds a version, which no existing host uses.
# - CloudFormation launches a replacement before it removes the old instance. Both need the same primary network
#   interface, so the launch fails, and the update rolls back, until you have terminated the old instance yourself.
# - Stop protection fails an update that would restart a host, such as user data added to an edited template.
# - Deleting the stack, or a resource from it, leaves the hosts and their network in place.
#
# To replace host 2, first check with "novakmsctl doctor" that the cluster can do without its node. Its address stays.
#
#   1. Update the stack with the new settings, or only with a new Note. Read the output LatestVersion.
#   2. aws ec2 modify-instance-attribute --instance-id ID --no-disable-api-termination
#      aws ec2 modify-instance-attribute --instance-id ID --no-disable-api-stop
#      aws ec2 terminate-instances --instance-ids ID
#      aws ec2 wait instance-terminated --instance-ids ID
#   3. Update the stack with Host2Version set to that version, and without --disable-rollback.
#   4. Run "ssh-keygen -R ADDRESS", and "tools/host/enclaves start" for the host.
AWSTemplateFormatVersion: "2010-09-09"
Description: Three AWS Nitro Enclaves hosts for Nova KMS

Parameters:
  ImageId:
    Type: AWS::EC2::Image::Id
    Description: An Amazon Linux 2023 image for x86-64. A change affects only hosts that you replace.
  KeyName:
    Type: AWS::EC2::KeyPair::KeyName
    Description: The ssh key of ec2-user. A change affects only hosts that you replace.
  InstanceType:
    Type: String
    Description: Two enclaves take 4 vCPUs and 8 GiB. A change affects only hosts that you replace.
    Default: c6i.2xlarge
    AllowedPattern: '[cmr][5-8](a|i|d|n|ad|id|in|dn)?\.(2|4|8|12|16)xlarge'
    ConstraintDescription: must be an Intel or AMD type of the families C, M or R, of size 2xlarge or larger
  OperatorCidr:
    Type: String
    Description: The addresses that may use ssh, the status pages and the nodes.
    AllowedPattern: '(\d{1,3}\.){3}\d{1,3}/([89]|[12]\d|3[0-2])'
    ConstraintDescription: must be an IPv4 range of /8 or smaller, such as 203.0.113.7/32
  ClientCidr:
    Type: String
    Description: The public addresses of applications and custodians, which may reach the nodes. 0.0.0.0/0 is anyone.
    AllowedPattern: '(\d{1,3}\.){3}\d{1,3}/([12]?\d|3[0-2])'
    ConstraintDescription: must be an IPv4 range, such as 198.51.100.0/24
  ClientPrefixList:
    Type: String
    Description: Optional. A managed prefix list of further client ranges, with a maximum of up to 40 entries.
    Default: ""
    AllowedPattern: '(pl-[0-9a-f]+)?'
    ConstraintDescription: must be empty, or the id of a prefix list, such as pl-0123456789abcdef0
  Note:
    Type: String
    Description: Describes the launch template's version. Change it to get a new version with the same settings.
    Default: first
    MaxLength: 255
  Host1Version:
    Type: String
    Description: The launch template's version for host 1. Change it only after terminating that host.
    Default: "1"
    AllowedPattern: '[1-9]\d*'
  Host2Version:
    Type: String
    Description: The launch template's version for host 2. Change it only after terminating that host.
    Default: "1"
    AllowedPattern: '[1-9]\d*'
  Host3Version:
    Type: String
    Description: The launch template's version for host 3. Change it only after terminating that host.
    Default: "1"
    AllowedPattern: '[1-9]\d*'

Conditions:
  HasClientPrefixList: !Not [!Equals [!Ref ClientPrefixList, ""]]

Resources:
  Vpc:
    Type: AWS::EC2::VPC
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      CidrBlock: 10.84.0.0/24
  Gateway:
    Type: AWS::EC2::InternetGateway
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
  GatewayAttachment:
    Type: AWS::EC2::VPCGatewayAttachment
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      VpcId: !Ref Vpc
      InternetGatewayId: !Ref Gateway
  Routes:
    Type: AWS::EC2::RouteTable
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      VpcId: !Ref Vpc
  DefaultRoute:
    Type: AWS::EC2::Route
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    DependsOn: GatewayAttachment
    Properties:
      RouteTableId: !Ref Routes
      DestinationCidrBlock: 0.0.0.0/0
      GatewayId: !Ref Gateway

  # Nodes reach each other at their public addresses, also on the same host.
  Firewall:
    Type: AWS::EC2::SecurityGroup
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      GroupDescription: Nova KMS hosts
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: tcp, FromPort: 22, ToPort: 22, CidrIp: !Ref OperatorCidr, Description: ssh}
        - {IpProtocol: tcp, FromPort: 8000, ToPort: 8001, CidrIp: !Ref OperatorCidr, Description: status pages}
        # Two rules, because EC2 refuses duplicates, and ClientCidr may equal OperatorCidr.
        - {IpProtocol: tcp, FromPort: 8443, ToPort: 8443, CidrIp: !Ref OperatorCidr, Description: operator}
        - {IpProtocol: tcp, FromPort: 8444, ToPort: 8444, CidrIp: !Ref OperatorCidr, Description: operator}
        - {IpProtocol: tcp, FromPort: 8443, ToPort: 8444, CidrIp: !Ref ClientCidr, Description: clients}
        - {IpProtocol: tcp, FromPort: 8443, ToPort: 8444, CidrIp: !Sub "${Address1}/32", Description: host 1}
        - {IpProtocol: tcp, FromPort: 8443, ToPort: 8444, CidrIp: !Sub "${Address2}/32", Description: host 2}
        - {IpProtocol: tcp, FromPort: 8443, ToPort: 8444, CidrIp: !Sub "${Address3}/32", Description: host 3}
        # The client port has rules of its own, so that an update of an older stack removes no rule.
        - {IpProtocol: tcp, FromPort: 8442, ToPort: 8442, CidrIp: !Ref OperatorCidr, Description: client port}
        - {IpProtocol: tcp, FromPort: 8442, ToPort: 8443, CidrIp: !Ref ClientCidr, Description: client port}
        - !If
          - HasClientPrefixList
          - {IpProtocol: tcp, FromPort: 8442, ToPort: 8444, SourcePrefixListId: !Ref ClientPrefixList, Description: clients}
          - !Ref AWS::NoValue
      SecurityGroupEgress:
        - {IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 0.0.0.0/0, Description: packages and chain sources}
        - {IpProtocol: tcp, FromPort: 1024, ToPort: 65535, CidrIp: 0.0.0.0/0, Description: nodes and chain sources}

  # There is no user data and no IAM role. tools/host/enclaves installs what a host needs.
  Settings:
    Type: AWS::EC2::LaunchTemplate
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      VersionDescription: !Ref Note
      LaunchTemplateData:
        ImageId: !Ref ImageId
        InstanceType: !Ref InstanceType
        KeyName: !Ref KeyName
        EnclaveOptions: {Enabled: true}
        DisableApiStop: true
        DisableApiTermination: true
        MetadataOptions: {HttpEndpoint: enabled, HttpTokens: required, HttpPutResponseHopLimit: 1}
        BlockDeviceMappings:
          - DeviceName: /dev/xvda
            Ebs: {VolumeType: gp3, VolumeSize: 30, Encrypted: true}

  Subnet1:
    Type: AWS::EC2::Subnet
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Select [0, !GetAZs ""]
      CidrBlock: 10.84.0.0/26
  SubnetRoutes1:
    Type: AWS::EC2::SubnetRouteTableAssociation
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      SubnetId: !Ref Subnet1
      RouteTableId: !Ref Routes
  Interface1:
    Type: AWS::EC2::NetworkInterface
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      SubnetId: !Ref Subnet1
      PrivateIpAddress: 10.84.0.10
      GroupSet: [!Ref Firewall]
  Address1:
    Type: AWS::EC2::EIP
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      Domain: vpc
  AddressAssociation1:
    Type: AWS::EC2::EIPAssociation
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    DependsOn: GatewayAttachment
    Properties:
      AllocationId: !GetAtt Address1.AllocationId
      NetworkInterfaceId: !Ref Interface1
  Host1:
    Type: AWS::EC2::Instance
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    DependsOn: [AddressAssociation1, SubnetRoutes1, DefaultRoute]
    Properties:
      LaunchTemplate: {LaunchTemplateId: !Ref Settings, Version: !Ref Host1Version}
      NetworkInterfaces:
        - {DeviceIndex: "0", NetworkInterfaceId: !Ref Interface1}
      Tags:
        - {Key: Name, Value: !Sub "${AWS::StackName}-1"}

  Subnet2:
    Type: AWS::EC2::Subnet
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Select [1, !GetAZs ""]
      CidrBlock: 10.84.0.64/26
  SubnetRoutes2:
    Type: AWS::EC2::SubnetRouteTableAssociation
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      SubnetId: !Ref Subnet2
      RouteTableId: !Ref Routes
  Interface2:
    Type: AWS::EC2::NetworkInterface
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      SubnetId: !Ref Subnet2
      PrivateIpAddress: 10.84.0.74
      GroupSet: [!Ref Firewall]
  Address2:
    Type: AWS::EC2::EIP
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      Domain: vpc
  AddressAssociation2:
    Type: AWS::EC2::EIPAssociation
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    DependsOn: GatewayAttachment
    Properties:
      AllocationId: !GetAtt Address2.AllocationId
      NetworkInterfaceId: !Ref Interface2
  Host2:
    Type: AWS::EC2::Instance
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    DependsOn: [AddressAssociation2, SubnetRoutes2, DefaultRoute]
    Properties:
      LaunchTemplate: {LaunchTemplateId: !Ref Settings, Version: !Ref Host2Version}
      NetworkInterfaces:
        - {DeviceIndex: "0", NetworkInterfaceId: !Ref Interface2}
      Tags:
        - {Key: Name, Value: !Sub "${AWS::StackName}-2"}

  Subnet3:
    Type: AWS::EC2::Subnet
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Select [2, !GetAZs ""]
      CidrBlock: 10.84.0.128/26
  SubnetRoutes3:
    Type: AWS::EC2::SubnetRouteTableAssociation
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      SubnetId: !Ref Subnet3
      RouteTableId: !Ref Routes
  Interface3:
    Type: AWS::EC2::NetworkInterface
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      SubnetId: !Ref Subnet3
      PrivateIpAddress: 10.84.0.138
      GroupSet: [!Ref Firewall]
  Address3:
    Type: AWS::EC2::EIP
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    Properties:
      Domain: vpc
  AddressAssociation3:
    Type: AWS::EC2::EIPAssociation
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    DependsOn: GatewayAttachment
    Properties:
      AllocationId: !GetAtt Address3.AllocationId
      NetworkInterfaceId: !Ref Interface3
  Host3:
    Type: AWS::EC2::Instance
    DeletionPolicy: Retain
    UpdateReplacePolicy: Retain
    DependsOn: [AddressAssociation3, SubnetRoutes3, DefaultRoute]
    Properties:
      LaunchTemplate: {LaunchTemplateId: !Ref Settings, Version: !Ref Host3Version}
      NetworkInterfaces:
        - {DeviceIndex: "0", NetworkInterfaceId: !Ref Interface3}
      Tags:
        - {Key: Name, Value: !Sub "${AWS::StackName}-3"}

Outputs:
  Hosts:
    Description: The arguments for tools/host/enclaves
    Value: !Sub "${Address1} ${Address2} ${Address3}"
  ClientUrls:
    Description: The addresses for applications, which no upgrade or reboot changes
    Value: !Sub "https://${Address1}:8442,https://${Address2}:8442,https://${Address3}:8442"
  InstanceIds:
    Value: !Sub "${Host1} ${Host2} ${Host3}"
  LatestVersion:
    Description: The launch template's version with the current parameters
    Value: !GetAtt Settings.LatestVersionNumber
